-- The library `cjson` (lua-cjson 2.1.0). JSON is decoded by `Decoder fast`, which covers what JSON usually is and knows
-- no errors: at anything else it gives up, and `Decoder exact` reads the text again from its start, token by token as
-- the C library does, with its errors.

local support = ...
local contents_of = support.contents_of
local fail, bad_argument = support.fail, support.bad_argument
local check_string, check_integer, to_int32 = support.check_string, support.check_integer, support.to_int32
local positive_nan, negative_nan = support.positive_nan, support.negative_nan
local MAX_SLOTS = support.MAX_SLOTS
local marked_arrays, metatable_behind = support.features.marked_arrays, debug.getmetatable
local next, rawget, select, setmetatable = next, rawget, select, setmetatable
local tonumber, type = tonumber, type
local byte, char, find, format, gsub, lower = string.byte, string.char, string.find, string.format, string.gsub, string.lower
local match, rep, sub = string.match, string.rep, string.sub
local concat, floor, huge = table.concat, math.floor, math.huge

-- A userdata as in the C library, where it is a light one. `getmetatable` says that it has no metatable.
local null = newproxy(true)
do
  local meta = getmetatable(null)
  meta.__metatable = false
  function meta.__tostring()
    return 'userdata: (nil)'
  end
end

-- Strings ---------------------------------------------------------------------------------------------------------

local ESCAPES = { ['"'] = '\\"', ['\\'] = '\\\\', ['/'] = '\\/', ['\127'] = '\\u007f' }
for code = 0, 31 do
  ESCAPES[char(code)] = format('\\u%04x', code)
end
ESCAPES['\b'], ESCAPES['\t'], ESCAPES['\n'], ESCAPES['\f'], ESCAPES['\r'] = '\\b', '\\t', '\\n', '\\f', '\\r'

-- A string as it stands between quotes. The sets of characters name the most frequent ones first, which is faster.
local function escaped(text)
  if find(text, '^[]-~0-[ #-.!\128-\255]*$') then
    return text
  end
  return (gsub(text, '[^]-~0-[ #-.!\128-\255]', ESCAPES))
end

-- The UTF-8 form of a code point.
local function utf8(code)
  if code < 128 then
    return char(code)
  elseif code < 2048 then
    return char(192 + floor(code / 64), 128 + code % 64)
  elseif code < 65536 then
    return char(224 + floor(code / 4096), 128 + floor(code / 64) % 64, 128 + code % 64)
  end
  return char(240 + floor(code / 262144), 128 + floor(code / 4096) % 64, 128 + floor(code / 64) % 64, 128 + code % 64)
end

-- The character of the \u escape whose backslash is at `position`, and the position after it; nil if it is invalid.
local function unicode(text, position)
  local digits = match(text, '^\\u(%x%x%x%x)', position)
  if not digits then
    return nil
  end
  local code = tonumber(digits, 16)
  if code < 55296 or code > 57343 then
    return utf8(code), position + 6
  end
  -- A high surrogate, which needs a low one.
  local low = match(text, '^\\u(%x%x%x%x)', position + 6)
  low = low and tonumber(low, 16)
  if code > 56319 or not low or low < 56320 or low > 57343 then
    return nil
  end
  return utf8((code - 55296) * 1024 + low - 56320 + 65536), position + 12
end

-- Encoder ---------------------------------------------------------------------------------------------------------

-- Keys of objects as they stand in JSON, behind '{' and behind ','. Emptied when there are many.
local first_keys, later_keys, key_count = {}, {}, 0
local MAX_KEYS, MAX_KEY_LENGTH = 1024, 64

local function remember_key(key)
  local text = escaped(key)
  local first, later = '{"' .. text .. '":', ',"' .. text .. '":'
  if #key <= MAX_KEY_LENGTH then
    if key_count == MAX_KEYS then
      first_keys, later_keys, key_count = {}, {}, 0
    end
    key_count = key_count + 1
    first_keys[key], later_keys[key] = first, later
  end
  return first, later
end

-- Decoder exact ---------------------------------------------------------------------------------------------------

local SIMPLE_TOKENS = {
  ['{'] = 'T_OBJ_BEGIN', ['}'] = 'T_OBJ_END', ['['] = 'T_ARR_BEGIN', [']'] = 'T_ARR_END', [','] = 'T_COMMA', [':'] = 'T_COLON',
}
local SIMPLE_ESCAPES = {
  ['"'] = '"', ['\\'] = '\\', ['/'] = '/', b = '\b', t = '\t', n = '\n', f = '\f', r = '\r',
}

-- Whether C's strtod reads a number at `position` that is invalid in JSON, such as `+1`, `0x1`, `01` or `inf`.
local function is_invalid_number(text, position)
  if sub(text, position, position) == '+' then
    return true
  end
  position = match(text, '^%-?()', position)
  return find(text, '^0[xX0-9]', position) ~= nil
    or find(text, '^[iI][nN][fF]', position) ~= nil
    or find(text, '^[nN][aA][nN]', position) ~= nil
end

-- The number that C's strtod reads at `position`, and the position after it; nil if there is none.
local function read_number(text, position)
  local sign, start = match(text, '^([+-]?)()', position)
  local word = lower(sub(text, start, start + 7))
  if sub(word, 1, 3) == 'inf' then
    return sign == '-' and -huge or huge, start + (word == 'infinity' and 8 or 3)
  elseif sub(word, 1, 3) == 'nan' then
    local stop = match(text, '^%([%w_]*%)()', start + 3) or start + 3
    return sign == '-' and negative_nan or positive_nan, stop
  end
  local stop = match(text, '^0[xX]%x+%.?%x*()', start) or match(text, '^0[xX]%.%x+()', start)
  if stop then
    stop = match(text, '^[pP][+-]?%d+()', stop) or stop
  else
    stop = match(text, '^%d+%.?%d*()', start) or match(text, '^%.%d+()', start)
    if not stop then
      return nil
    end
    stop = match(text, '^[eE][+-]?%d+()', stop) or stop
  end
  return tonumber(sub(text, position, stop - 1)), stop
end

-- The string whose text begins at `position`, and the position after it; or nil, the error and its position.
local function read_string(text, position)
  local pieces, count = {}, 0
  while true do
    local plain, stop = match(text, '^([^"\\%z]*)()', position)
    count = count + 1
    pieces[count] = plain
    local mark = sub(text, stop, stop)
    if mark == '"' then
      return concat(pieces), stop + 1
    elseif mark ~= '\\' then
      return nil, 'unexpected end of string', stop
    end
    local letter = sub(text, stop + 1, stop + 1)
    local character = SIMPLE_ESCAPES[letter]
    if letter == 'u' then
      character, position = unicode(text, stop)
      if not character then
        return nil, 'invalid unicode escape code', stop
      end
    elseif character then
      position = stop + 2
    else
      return nil, 'invalid escape code', stop
    end
    count = count + 1
    pieces[count] = character
  end
end

-- The next token: its type, its value, its position, and the position after it. Of an error the type is nil and the
-- value its description.
local function read_token(text, position, with_invalid_numbers)
  position = match(text, '^[ \t\n\r]*()', position)
  local first = sub(text, position, position)
  if first == '' or first == '\0' then
    return 'T_END', nil, position, position
  elseif SIMPLE_TOKENS[first] then
    return SIMPLE_TOKENS[first], nil, position, position + 1
  elseif first == '"' then
    local value, stop, error_position = read_string(text, position + 1)
    if not value then
      return nil, stop, error_position
    end
    return 'T_STRING', value, position, stop
  elseif find(first, '[-%d]') then
    if not with_invalid_numbers and is_invalid_number(text, position) then
      return nil, 'invalid number', position
    end
  elseif sub(text, position, position + 3) == 'true' then
    return 'T_BOOLEAN', true, position, position + 4
  elseif sub(text, position, position + 4) == 'false' then
    return 'T_BOOLEAN', false, position, position + 5
  elseif sub(text, position, position + 3) == 'null' then
    return 'T_NULL', null, position, position + 4
  elseif not (with_invalid_numbers and find(first, '[iInN+]') and is_invalid_number(text, position)) then
    return nil, 'invalid token', position
  end
  local number, stop = read_number(text, position)
  if not number then
    return nil, 'invalid number', position
  end
  return 'T_NUMBER', number, position, stop
end

-- Decodes `text`, or raises the C library's error. Arrays get `array_metatable`, which may be nil.
local function decode_exactly(text, max_depth, with_invalid_numbers, array_metatable)
  local kind, value, start, position = nil, nil, nil, 1
  -- How deep the current value is nested, and how many values the C library has on its stack there.
  local depth, used = 0, 1

  local function advance()
    kind, value, start, position = read_token(text, position, with_invalid_numbers)
  end

  local function refuse(expected)
    fail(format('Expected %s but found %s at character %d', expected, kind or value, start))
  end

  local function descend(slots)
    depth = depth + 1
    if depth > max_depth or used + slots > MAX_SLOTS then
      fail(format('Found too many nested data structures (%d) at character %d', depth, position - 1))
    end
    used = used + slots - 1
  end

  local read_value

  local function read_object()
    local object = {}
    descend(3)
    advance()
    if kind ~= 'T_OBJ_END' then
      while true do
        if kind ~= 'T_STRING' then
          refuse('object key string')
        end
        local key = value
        advance()
        if kind ~= 'T_COLON' then
          refuse('colon')
        end
        advance()
        object[key] = read_value()
        advance()
        if kind == 'T_OBJ_END' then
          break
        elseif kind ~= 'T_COMMA' then
          refuse('comma or object end')
        end
        advance()
      end
    end
    depth, used = depth - 1, used - 2
    return object
  end

  local function read_array()
    local array, length = setmetatable({}, array_metatable), 0
    descend(2)
    advance()
    if kind ~= 'T_ARR_END' then
      while true do
        length = length + 1
        array[length] = read_value()
        advance()
        if kind == 'T_ARR_END' then
          break
        elseif kind ~= 'T_COMMA' then
          refuse('comma or array end')
        end
        advance()
      end
    end
    depth, used = depth - 1, used - 1
    return array
  end

  read_value = function()
    if kind == 'T_OBJ_BEGIN' then
      return (read_object())
    elseif kind == 'T_ARR_BEGIN' then
      return (read_array())
    elseif kind ~= 'T_STRING' and kind ~= 'T_NUMBER' and kind ~= 'T_BOOLEAN' and kind ~= 'T_NULL' then
      refuse('value')
    end
    return value
  end

  advance()
  local result = read_value()
  advance()
  if kind ~= 'T_END' then
    refuse('the end')
  end
  return result
end

-- The module ------------------------------------------------------------------------------------------------------

-- The new value of an on/off setting. `value` is a boolean, a name like 'on' (`options` has the value for each name),
-- or nil, which keeps the current value `setting`.
local function chosen(setting, value, options, count)
  if value == nil then
    return setting
  elseif type(value) == 'boolean' then
    return value
  end
  value = check_string(value, 1, count)
  if options[value] == nil then
    bad_argument(1, format("invalid option '%s'", value))
  end
  return options[value]
end

-- The new value of an integer setting: argument `index`, which is `value`, or the current `setting` if that is nil.
local function ranged(setting, value, index, count, min, max)
  if value == nil then
    return setting
  end
  value = to_int32(check_integer(value, index, count))
  if value < min or value > max then
    bad_argument(1, format('expected integer between %d and %d', min, max))
  end
  return value
end

local SWITCH = { off = false, on = true }
local INVALID_NUMBERS = { off = false, on = true, null = 'null' }

-- Decoder fast. Its functions return the position after what they read, or nil if they cannot read it.

-- The characters that \u escapes stand for. Not of surrogates, and not of characters that `read_escaped` looks for.
local CHARACTERS, character_count = {}, 0
setmetatable(CHARACTERS, {
  __index = function(characters, digits)
    local code = tonumber(digits, 16)
    if code == 0 or code == 92 or code >= 55296 and code <= 57343 then
      return false
    end
    local character = utf8(code)
    if character_count < 2048 then
      character_count = character_count + 1
      characters[digits] = character
    end
    return character
  end,
})

-- Whether the text that is being decoded has a backslash, and whether it has two in a row.
local has_escapes, has_escaped_escapes

-- Reads the string with escapes whose opening quote is just before `position`. The next quote, which may be an
-- escaped one, is at `quote`.
local function read_escaped(text, position, quote)
  if not has_escaped_escapes then
    local stop = find(text, '[^\\]"', quote - 1)
    if not stop then
      return
    end
    local value = gsub(sub(text, position, stop), '\\([^u])', SIMPLE_ESCAPES)
    if find(value, '\\', 1, true) then
      value = gsub(value, '\\u(%x%x%x%x)', CHARACTERS)
    end
    if not find(value, '\\', 1, true) then
      return value, stop + 2
    end
  end
  local value, stop = read_string(text, position)
  if value then
    return value, stop
  end
end

-- The pattern of a comma, a key and the first character of its value. Most texts have either line breaks or no more than
-- a space between their tokens.
local next_key
local NEXT_KEY = '^, ?"([^"\\]*)": ?()(.)'
local NEXT_KEY_IN_LINES = '^[ \n\r\t]*,[ \n\r\t]*"([^"\\]*)"[ \n\r\t]*:[ \n\r\t]*()(.)'

local NUMBER_STARTS = { ['-'] = true }
for digit = 0, 9 do
  NUMBER_STARTS[format('%d', digit)] = true
end

local FOUR_NUMBERS = '^' .. rep(', ?(-?[0-9]+%.?[0-9]*)', 4) .. '()[],]'

local read_object, read_array

-- Reads the string whose opening quote is just before `position`.
local function read_plain(text, position)
  local stop = find(text, '"', position, true)
  if stop then
    local value = sub(text, position, stop - 1)
    if has_escapes and find(value, '\\', 1, true) then
      value, stop = read_escaped(text, position, stop)
      return value, stop
    end
    return value, stop + 1
  end
end

-- A value that begins with the character `first`, and is neither a string nor a number without an exponent.
local function read_other(text, position, first, depth)
  if first == '{' and depth > 0 then
    local object, stop = read_object(text, position + 1, depth - 1)
    return object, stop
  elseif first == '[' and depth > 0 then
    local array, stop = read_array(text, position + 1, depth - 1)
    return array, stop
  elseif first == 't' and find(text, '^true', position) then
    return true, position + 4
  elseif first == 'f' and find(text, '^false', position) then
    return false, position + 5
  elseif first == 'n' and find(text, '^null', position) then
    return null, position + 4
  elseif NUMBER_STARTS[first] then
    local value, stop = match(text, '^([0-9.+eE-]+)()', position)
    value = tonumber(value)
    return value, value and stop
  end
end

-- The key of an object behind `mark`, then the position of its value and the first character there.
local function read_key(text, position, mark)
  local start = match(text, '^[ \n\r\t]*' .. mark .. '[ \n\r\t]*"()', position)
  if start then
    local key
    key, start = read_plain(text, start)
    if key then
      local first
      start, first = match(text, '^[ \n\r\t]*:[ \n\r\t]*()(.)', start)
      return start and key, start, first
    end
  end
end

read_object = function(text, position, depth)
  local object = {}
  local key, start, first = match(text, '^"([^"\\]*)": ?()(.)', position)
  if not key then
    key, start, first = read_key(text, position, '')
    if not key then
      return object, match(text, '^[ \n\r\t]*}()', position)
    end
  end
  while true do
    local value, stop
    if first == '"' then
      if has_escapes then
        value, stop = read_plain(text, start + 1)
      else
        stop = find(text, '"', start + 1, true)
        if not stop then
          return
        end
        value = sub(text, start + 1, stop - 1)
        stop = stop + 1
      end
    elseif NUMBER_STARTS[first] then
      value, stop = match(text, '^(-?[0-9]+%.?[0-9]*)()[^0-9.eE]', start)
      value = value and value - 0
    end
    if not stop then
      value, stop = read_other(text, start, first, depth)
      if not stop then
        return
      end
    end
    object[key] = value
    key, start, first = match(text, next_key, stop)
    if not key then
      position = match(text, '^[ \n\r\t]*}()', stop)
      if position then
        return object, position
      end
      key, start, first = read_key(text, stop, ',')
      if not key then
        return
      end
    end
  end
end

read_array = function(text, position, depth)
  local array, length, in_numbers = {}, 0, true
  local start, first = match(text, '^[ \n\r\t]*()(.)', position)
  if first == ']' then
    return array, start + 1
  end
  while true do
    local value, stop
    if first == '"' then
      if has_escapes then
        value, stop = read_plain(text, start + 1)
      else
        stop = find(text, '"', start + 1, true)
        if not stop then
          return
        end
        value = sub(text, start + 1, stop - 1)
        stop = stop + 1
      end
    elseif NUMBER_STARTS[first] then
      value, stop = match(text, '^(-?[0-9]+%.?[0-9]*)()[^0-9.eE]', start)
      value = value and value - 0
    end
    if not stop then
      value, stop = read_other(text, start, first, depth)
      if not stop then
        return
      end
    end
    length = length + 1
    array[length] = value
    if length > 3 and in_numbers then
      -- Long arrays of numbers are read four at a time.
      local a, b, c, d, after = match(text, FOUR_NUMBERS, stop)
      in_numbers = after
      while after do
        array[length + 1], array[length + 2], array[length + 3], array[length + 4] = a - 0, b - 0, c - 0, d - 0
        length, stop = length + 4, after
        a, b, c, d, after = match(text, FOUR_NUMBERS, stop)
      end
    end
    start, first = match(text, '^, ?()([^ \n\r\t])', stop)
    if not start then
      position = match(text, '^[ \n\r\t]*]()', stop)
      if position then
        return array, position
      end
      start, first = match(text, '^[ \n\r\t]*,[ \n\r\t]*()(.)', stop)
      if not start then
        return
      end
    end
  end
end

-- A new module with settings of its own.
local function new_module()
  local convert_sparse, sparse_ratio, sparse_safe = false, 2, 10
  local encode_depth, decode_depth = 1000, 1000
  local precision, number_format = 14, '%.14g'
  local keep_buffer, buffer = true, {}
  local encode_invalid_numbers, decode_invalid_numbers = false, true
  local array_metatable = nil

  local function number_text(number)
    if number - number ~= 0 then
      if not encode_invalid_numbers then
        fail('Cannot serialise number: must not be NaN or Inf')
      elseif encode_invalid_numbers == 'null' then
        return 'null'
      elseif number ~= number then
        return 'nan'
      end
    end
    return (format(number_format, number))
  end

  -- The length of the array that a table is written as, or 0 for an object.
  local function array_length(value)
    local max, items = 0, 0
    for key in next, value do
      if type(key) ~= 'number' or key < 1 or key % 1 ~= 0 and key ~= huge then
        return 0
      end
      if key > max then
        -- A C `int` gets this value for numbers that it cannot hold.
        max = key <= 2147483647 and key or -2147483648
      end
      items = items + 1
    end
    if sparse_ratio > 0 and max > to_int32(items * sparse_ratio) and max > sparse_safe then
      if not convert_sparse then
        fail('Cannot serialise table: excessively sparse array')
      end
      return 0
    end
    return max
  end

  -- Appends the JSON of `value` to `out` behind its first `pieces` elements, and returns how many it has then. `used`
  -- is how many values the C library has on its stack, which limits nesting there.
  local function append(value, out, pieces, depth, used)
    local kind = type(value)
    if kind == 'string' then
      out[pieces + 1], out[pieces + 2], out[pieces + 3] = '"', escaped(value), '"'
      return pieces + 3
    elseif kind == 'number' then
      -- table.concat writes numbers with 14 digits, too.
      out[pieces + 1] = value - value == 0 and precision == 14 and value or number_text(value)
    elseif kind == 'boolean' then
      out[pieces + 1] = value and 'true' or 'false'
    elseif kind == 'table' then
      value = contents_of[value] or value
      depth = depth + 1
      if depth > encode_depth or used + 3 > MAX_SLOTS then
        fail(format('Cannot serialise, excessive nesting (%d)', depth))
      end
      local metatable = marked_arrays and metatable_behind(value)
      local is_marked = metatable and metatable.__is_cjson_array
      local length = is_marked and #value or array_length(value)
      if is_marked and length == 0 then
        out[pieces + 1] = '[]'
        return pieces + 1
      elseif length > 0 then
        out[pieces + 1] = '['
        for index = 1, length do
          pieces = append(rawget(value, index), out, pieces + 1, depth, used + 1)
          out[pieces + 1] = ','
        end
        out[pieces + 1] = ']'
        return pieces + 1
      end
      local keys, is_first = first_keys, true
      for key, element in next, value do
        local text = keys[key]
        if not text then
          if type(key) == 'string' then
            local first, later = remember_key(key)
            text = is_first and first or later
          elseif type(key) == 'number' then
            text = (is_first and '{"' or ',"') .. number_text(key) .. '":'
          else
            fail(format('Cannot serialise %s: table key must be a number or string', type(key)))
          end
        end
        pieces = pieces + 1
        out[pieces] = text
        pieces = append(element, out, pieces, depth, used + 2)
        keys, is_first = later_keys, false
      end
      out[pieces + 1] = is_first and '{}' or '}'
    elseif value == nil or value == null then
      out[pieces + 1] = 'null'
    else
      fail(format('Cannot serialise %s: type not supported', kind))
    end
    return pieces + 1
  end

  local cjson = { _NAME = 'cjson', _VERSION = '2.1.0', null = null, new = new_module }

  function cjson.encode(...)
    if select('#', ...) ~= 1 then
      bad_argument(1, 'expected 1 argument')
    end
    local out = keep_buffer and buffer or {}
    local pieces = append((...), out, 0, 0, 1)
    return (concat(out, '', 1, pieces))
  end

  function cjson.decode(...)
    local count = select('#', ...)
    if count ~= 1 then
      bad_argument(1, 'expected 1 argument')
    end
    local text = check_string((...), 1, count)
    if #text >= 2 and (byte(text, 1) == 0 or byte(text, 2) == 0) then
      fail('JSON parser does not support UTF-16 or UTF-32')
    end
    if decode_invalid_numbers and not array_metatable and not find(text, '\0', 1, true) then
      has_escapes = find(text, '\\', 1, true) ~= nil
      has_escaped_escapes = has_escapes and find(text, '\\\\', 1, true) ~= nil
      next_key = find(text, '\n', 1, true) and NEXT_KEY_IN_LINES or NEXT_KEY
      local start, first = match(text, '^[ \n\r\t]*()(.)')
      local value, stop
      if first == '"' then
        value, stop = read_plain(text, start + 1)
      elseif first then
        value, stop = read_other(text, start, first, decode_depth < 2000 and decode_depth or 2000)
      end
      if stop and find(text, '^[ \n\r\t]*$', stop) then
        return value
      end
    end
    return (decode_exactly(text, decode_depth, decode_invalid_numbers, array_metatable))
  end

  -- The functions for settings return them, after they changed those for which there is an argument other than nil.

  local function check_count(limit, count)
    support.has_used_settings = true
    if count > limit then
      bad_argument(limit + 1, 'found too many arguments')
    end
  end

  function cjson.encode_sparse_array(...)
    local count = select('#', ...)
    check_count(3, count)
    local convert, ratio, safe = ...
    convert_sparse = chosen(convert_sparse, convert, SWITCH, count)
    sparse_ratio = ranged(sparse_ratio, ratio, 2, count, 0, 2147483647)
    sparse_safe = ranged(sparse_safe, safe, 3, count, 0, 2147483647)
    return convert_sparse, sparse_ratio, sparse_safe
  end

  function cjson.encode_max_depth(...)
    local count = select('#', ...)
    check_count(1, count)
    encode_depth = ranged(encode_depth, (...), 1, count, 1, 2147483647)
    return encode_depth
  end

  function cjson.decode_max_depth(...)
    local count = select('#', ...)
    check_count(1, count)
    decode_depth = ranged(decode_depth, (...), 1, count, 1, 2147483647)
    return decode_depth
  end

  function cjson.encode_number_precision(...)
    local count = select('#', ...)
    check_count(1, count)
    precision = ranged(precision, (...), 1, count, 1, 14)
    number_format = format('%%.%dg', precision)
    return precision
  end

  function cjson.encode_keep_buffer(...)
    local count = select('#', ...)
    check_count(1, count)
    keep_buffer = chosen(keep_buffer, (...), SWITCH, count)
    buffer = {}
    return keep_buffer
  end

  function cjson.encode_invalid_numbers(...)
    local count = select('#', ...)
    check_count(1, count)
    encode_invalid_numbers = chosen(encode_invalid_numbers, (...), INVALID_NUMBERS, count)
    return encode_invalid_numbers
  end

  function cjson.decode_invalid_numbers(...)
    local count = select('#', ...)
    check_count(1, count)
    decode_invalid_numbers = chosen(decode_invalid_numbers, (...), SWITCH, count)
    return decode_invalid_numbers
  end

  if marked_arrays then
    function cjson.decode_array_with_array_mt(...)
      local count = select('#', ...)
      check_count(1, count)
      local is_on = chosen(array_metatable ~= nil, (...), SWITCH, count)
      array_metatable = is_on and support.array_metatable or nil
      return is_on
    end
  end

  return cjson
end

return new_module()
