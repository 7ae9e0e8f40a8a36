-- Defines what Lua scripts can access, and runs them. Executed once in each new interpreter, before any user
-- code. Arguments: the helpers of libraries/support.lua, Python functions by name, constants of the table
-- `redis`, and the number of instructions between two calls of `interrupt`. Returns the functions that Python
-- calls, and in `inside` what the other Lua files need. What makes it safe:
--
-- - The table of true globals is empty, so scripts cannot name `debug`, `io`, `package` or `python`. Of `os`, they get
--   only `clock`, and only from Redis 7.4 on. Scripts run in an environment of their own, and `getfenv` and `setfenv`
--   never hand out or take another one.
-- - Tables that all scripts share are *views*: empty tables whose metatable reads from the hidden contents and refuses
--   changes. Functions that go past metatables (`rawset`, `next`, ...) know them; guards.lua has those of `table`.
-- - No Python object is ever a value of a script. Functions that are Python's look like C functions, an exception
--   raised by one is made a table or a text wherever Lua code can catch it, and the interpreter refuses access to
--   attributes.
-- - Source only: a chunk of bytecode could break out of the virtual machine.
-- - `newproxy` makes no finalizers: an error in one would end the process.
--
-- `debug` of the true globals is `false`, not absent: lupa looks for it outside of any protected call.

local support, native, constants, hook_interval = ...

local as_function = python.as_function
for name, f in pairs(native) do native[name] = as_function(f) end

local raw_getfenv, raw_setfenv, raw_getmetatable, raw_setmetatable = getfenv, setfenv, getmetatable, setmetatable
local raw_next, raw_rawget, raw_rawset, raw_pcall, raw_xpcall = next, rawget, rawset, pcall, xpcall
local raw_loadstring, raw_newproxy, raw_collectgarbage = loadstring, newproxy, collectgarbage
local raw_create, raw_wrap, raw_resume = coroutine.create, coroutine.wrap, coroutine.resume
local error, type, tostring, tonumber, select, raw_pairs = error, type, tostring, tonumber, select, pairs
local getinfo, sethook, metatable_behind = debug.getinfo, debug.sethook, debug.getmetatable
local sub, gsub, match, format, dump = string.sub, string.gsub, string.match, string.format, string.dump
local find, unpack = string.find, unpack
local concat, floor, ceil = table.concat, math.floor, math.ceil
local bad_argument, wrong_type, check_integer = support.bad_argument, support.wrong_type, support.check_integer
local to_int32 = support.to_int32
local true_globals = raw_getfenv(0)
local is_valkey = constants.VALKEY_VERSION ~= nil
local is_of_7_4 = is_valkey or constants.REDIS_VERSION_NUM >= 0x70400
local is_of_7_0 = constants.REDIS_VERSION_NUM >= 0x70000
local OWN = getinfo(1, 'S').source

local contents_of = support.contents_of
local metatable_of = {}  -- view -> the metatable that scripts see; `false` for none
local env                -- the globals of scripts, a view

-- Errors ----------------------------------------------------------------------------------------------------------

local READONLY = 'Attempt to modify a readonly table'

local function refuse_change()
  error(READONLY, 2)
end

-- Raises an error as luaPushError and luaError of Redis do: a table, without a position.
local function fail(message)
  if is_valkey then message = gsub(message, 'redis%.', 'server.') end
  error({err = 'ERR ' .. message})
end

local on_count

-- The error as scripts may see it: an exception of Python becomes the table that redis.call raises.
local function plain(raised)
  if type(raised) == 'userdata' then
    local message, ends = native.take_error()
    if ends then sethook(on_count, 'l') end
    if message ~= '' then return {err = message, ignore_error_stats_update = true} end
  end
  return raised
end

-- The error handler of scripts: makes a table of any error, and adds where it was raised.
local function on_error(raised)
  raised = plain(raised)
  local level = 2
  local info = getinfo(level, 'nSl')
  if info and info.what == 'C' then
    level = 3
    info = getinfo(level, 'nSl')
  end
  while info and info.source == OWN and info.what ~= 'C' do
    level = level + 1
    info = getinfo(level, 'nSl')
  end
  if type(raised) ~= 'table' then
    raised = {err = 'ERR ' .. tostring(raised)}
  elseif contents_of[raised] then  -- The handler of Redis fails at its line 10, which sets a field.
    return {err = 'ERR err_handler_def:10: ' .. READONLY, source = '@err_handler_def', line = 10}
  end
  if info then
    raised.source = info.source
    raised.line = info.currentline
  end
  return raised
end

-- Views -----------------------------------------------------------------------------------------------------------

local function view_of(contents, seen_metatable)
  local view = raw_setmetatable({}, {__index = contents, __newindex = refuse_change})
  contents_of[view] = contents
  metatable_of[view] = seen_metatable or false
  return view
end

local globals = {}

function globals.next(...)
  local t, key = ...
  if type(t) ~= 'table' then wrong_type(1, 'table', t, select('#', ...)) end
  return raw_next(contents_of[t] or t, key)
end
local next = globals.next

function globals.pairs(...)
  local t = ...
  if type(t) ~= 'table' then wrong_type(1, 'table', t, select('#', ...)) end
  if contents_of[t] then return next, t, nil end
  return raw_next, t, nil
end

function globals.rawget(...)
  local t, key = ...
  local count = select('#', ...)
  if type(t) ~= 'table' then wrong_type(1, 'table', t, count) end
  if count < 2 then bad_argument(2, 'value expected') end
  return raw_rawget(contents_of[t] or t, key)
end

local proxy_metatables = raw_setmetatable({}, {__mode = 'k'})  -- metatables of values that newproxy has made

function globals.rawset(...)
  local t, key, value = ...
  local count = select('#', ...)
  if type(t) ~= 'table' then wrong_type(1, 'table', t, count) end
  if count < 3 then bad_argument(count + 1, 'value expected') end
  if contents_of[t] then error(READONLY, 0) end
  if key == '__gc' and proxy_metatables[t] then return t end
  return raw_rawset(t, key, value)
end

local string_metatable = raw_getmetatable('')
local seen_string_metatable

function globals.getmetatable(...)
  local value = ...
  if select('#', ...) == 0 then bad_argument(1, 'value expected') end
  if value ~= nil and metatable_of[value] ~= nil then return metatable_of[value] or nil end
  local found = raw_getmetatable(value)
  if found == string_metatable then return seen_string_metatable end
  return found
end

function globals.setmetatable(...)
  local t, metatable = ...
  local count = select('#', ...)
  if type(t) ~= 'table' then wrong_type(1, 'table', t, count) end
  if count < 2 or metatable ~= nil and type(metatable) ~= 'table' then bad_argument(2, 'nil or table expected') end
  if contents_of[t] or proxy_metatables[t] then error(READONLY, 0) end
  local present = metatable_behind(t)
  if present and raw_rawget(present, '__metatable') ~= nil then support.fail('cannot change a protected metatable') end
  return raw_setmetatable(t, metatable)
end

local function keep_finalizer_away(metatable, key, value)
  if key ~= '__gc' then raw_rawset(metatable, key, value) end
end

function globals.newproxy(...)
  local like = ...
  if like ~= nil and type(like) ~= 'boolean' and type(like) ~= 'userdata' then
    bad_argument(1, 'boolean or proxy expected')
  end
  local proxy = raw_newproxy(...)
  if like == true then
    local metatable = raw_getmetatable(proxy)
    proxy_metatables[metatable] = true
    raw_setmetatable(metatable, {__newindex = keep_finalizer_away})
  end
  return proxy
end

-- Environments ----------------------------------------------------------------------------------------------------

local runners = {}  -- the functions at the bottom of the stack, which are C functions in Redis

-- The function at a level of the stack, counted from whoever called getfenv or setfenv.
local function function_at(level)
  if level < 0 then bad_argument(1, 'level must be non-negative') end
  for each = 3, level + 2 do
    local info, below = getinfo(each, 'f'), getinfo(each + 1, 'f')
    if not info or below and runners[below.func] or not (info.func or below) then bad_argument(1, 'invalid level') end
  end
  local found = getinfo(level + 2, 'f').func
  if not found then support.fail(format('no function environment for tail call at level %d', level)) end
  return found
end

function globals.getfenv(...)
  local f = ...
  if type(f) ~= 'function' then f = function_at(to_int32(support.optional_integer(f, 1, select('#', ...), 1))) end
  local found = raw_getfenv(f)
  return found == true_globals and env or found
end

local CANNOT_CHANGE = "'setfenv' cannot change environment of given object"

function globals.setfenv(...)
  local f, t = ...
  local count = select('#', ...)
  if type(t) ~= 'table' then wrong_type(2, 'table', t, count) end
  if type(f) ~= 'function' then f = function_at(to_int32(check_integer(f, 1, count))) end
  if getinfo(f, 'S').source == OWN then support.fail(CANNOT_CHANGE) end
  raw_setfenv(f, t)
  return f
end

function string.dump(...)
  local f = ...
  if type(f) ~= 'function' then wrong_type(1, 'function', f, select('#', ...)) end
  if getinfo(f, 'S').source == OWN then support.fail('unable to dump given function') end
  return dump(f)
end

local take_more_for  -- see redis.call

-- Compiles `source`; returns nil and the error if that fails. Bytecode is refused like a syntax error.
local function compile(source, name, environment)
  if sub(source, 1, 1) == '\27' then
    local shown = sub(name, 1, 1) == '@' and sub(name, 2) or '[string "' .. match(source, '^[^%z\r\n]*') .. '"]'
    return nil, shown .. ":1: unexpected symbol near 'char(27)'"
  end
  if take_more_for then take_more_for(source) end
  local f, problem = raw_loadstring(source, name)
  if not f and support.features.nested_brackets and find(problem, 'nesting of [[', 1, true) then
    source = native.without_nesting(source)
    f, problem = raw_loadstring(source, name)
  end
  if f and find(source, '...', 1, true) then f, problem = raw_loadstring(native.with_few_parameters(source), name) end
  if f then return raw_setfenv(raw_loadstring(native.keep_callers(dump(f))), environment or env) end
  return nil, problem
end

function globals.loadstring(...)
  local source, name = ...
  local count = select('#', ...)
  source = support.check_string(source, 1, count)
  return compile(source, name == nil and source or support.check_string(name, 2, count))
end

function globals.load(...)
  local reader, name = ...
  local count = select('#', ...)
  name = name == nil and '=(load)' or support.check_string(name, 2, count)
  if type(reader) ~= 'function' then wrong_type(1, 'function', reader, count) end
  local pieces = {}
  while true do
    local ok, piece = raw_pcall(reader)
    if not ok then return nil, plain(piece) end
    if piece == nil or piece == '' then break end
    if type(piece) ~= 'string' and type(piece) ~= 'number' then
      local caller = getinfo(2, 'Sl')
      local message = format('%s:%d: reader function must return a string', caller.short_src, caller.currentline)
      return nil, {err = 'ERR ' .. message, source = caller.source, line = caller.currentline}
    end
    pieces[#pieces + 1] = piece
  end
  return compile(concat(pieces), name)
end

-- Protected calls and coroutines ----------------------------------------------------------------------------------

local function caught(ok, ...)
  if ok then return true, ... end
  local raised = plain((...))
  if type(raised) == 'table' then
    local message = raised.err
    if type(message) == 'string' or type(message) == 'number' then return false, message end
  end
  return false, raised
end

function globals.pcall(...)
  if select('#', ...) == 0 then
    if is_of_7_0 then return end
    bad_argument(1, 'value expected')
  end
  return caught(raw_pcall(...))
end

function globals.xpcall(...)
  local f, handler = ...
  if select('#', ...) < 2 then bad_argument(2, 'value expected') end
  return raw_xpcall(f, function(raised) return handler(plain(raised)) end)
end

-- Called each `hook_interval` instructions. Once a script is to end, each line of it raises the error again, so that
-- pcall cannot keep it alive. The code of this file is not ended: it may already handle the error.
local interrupt = native.interrupt

function on_count()
  local message = interrupt()
  if message then
    sethook(on_count, 'l')
    local running = getinfo(2, 'S')
    if running.source ~= OWN then error({err = message}) end
  end
end

local hook, hook_events, hook_count = on_count, '', hook_interval

local function watch()
  sethook(hook, hook_events, hook_count)
end

local function watch_with(...)
  hook, hook_events, hook_count = ...
end

local function watched(f)
  return function(...)
    watch()
    return f(...)
  end
end

local threads = {}
for name, value in raw_pairs(coroutine) do threads[name] = value end

local function check_lua_function(f)
  if type(f) ~= 'function' or getinfo(f, 'S').source == OWN then bad_argument(1, 'Lua function expected') end
end

function threads.create(f)
  check_lua_function(f)
  return raw_create(watched(f))
end

function threads.wrap(f)
  check_lua_function(f)
  return raw_wrap(watched(f))
end

local function resumed(ok, ...)
  if ok then return true, ... end
  return false, plain((...))
end

function threads.resume(...)
  local thread = ...
  if type(thread) ~= 'thread' then bad_argument(1, 'coroutine expected') end
  return resumed(raw_resume(...))
end

-- Random numbers --------------------------------------------------------------------------------------------------

local next_random = native.next_random

function math.random(...)
  local count = select('#', ...)
  local share = next_random()
  if count == 0 then return share end
  if count > 2 then support.fail('wrong number of arguments') end
  local low, high = ...
  if count == 1 then
    low, high = 1, to_int32(check_integer(low, 1, count))
    if high < 1 then bad_argument(1, 'interval is empty') end
  else
    low, high = to_int32(check_integer(low, 1, count)), to_int32(check_integer(high, 2, count))
    if low > high then bad_argument(2, 'interval is empty') end
  end
  return floor(share * to_int32(high - low + 1)) + low
end

function math.randomseed(...)
  native.seed_random(to_int32(check_integer((...), 1, select('#', ...))))
end

-- The table `redis` -----------------------------------------------------------------------------------------------

local redis = {call = native.call, pcall = native.pcall, acl_check_cmd = native.acl_check_cmd}
for name, value in raw_pairs(constants) do redis[name] = value end
if not is_of_7_0 then redis.acl_check_cmd, redis.REDIS_VERSION, redis.REDIS_VERSION_NUM = nil end

-- lupa's time grows with the square of the number of arguments, and it fails at about 8000 (LUAI_MAXCSTACK).
-- So more arguments than this are passed in a table.
local MOST_ARGUMENTS = 50

local function taking_more(name)
  local f = redis[name]
  return f and function(...)
    local count = select('#', ...)
    if count <= MOST_ARGUMENTS then return (f(...)) end
    return (native.call_with_table(name, {...}, count))
  end
end

-- Allows redis.call with more than MOST_ARGUMENTS. Calls become slower, so only source with `unpack` or `byte` does it.
function take_more_for(source)
  if not (find(source, 'unpack', 1, true) or find(source, 'byte', 1, true)) then return end
  redis.call, redis.pcall, redis.acl_check_cmd = taking_more('call'), taking_more('pcall'), taking_more('acl_check_cmd')
  take_more_for = nil
end

-- A number as C converts it to an int.
local function integer(value)
  return to_int32(support.optional_integer(tonumber(value), 1, 1, 0))
end

local function is_text(value)
  return type(value) == 'string' or type(value) == 'number'
end

function redis.sha1hex(...)
  if select('#', ...) ~= 1 then fail('wrong number of arguments') end
  local value = ...
  return native.sha1hex(is_text(value) and tostring(value) or '')
end

function redis.error_reply(...)
  local message = ...
  if select('#', ...) ~= 1 or type(message) ~= 'string' then
    return {err = 'ERR wrong number or type of arguments'}
  end
  if not is_of_7_0 then return {err = message} end
  if sub(message, 1, 1) == '-' then message = sub(message, 2) end
  local code, rest = match(message, '^([^ ]*) (.*)$')
  if not code then code, rest = 'ERR', message end
  return {err = code .. ' ' .. match(rest, '^[\r\n]*(.-)[\r\n]*$')}
end

function redis.status_reply(...)
  local message = ...
  if select('#', ...) ~= 1 or type(message) ~= 'string' then
    return {err = 'ERR wrong number or type of arguments'}
  end
  return {ok = message}
end

function redis.log(...)
  local level = tonumber((...))
  local count = select('#', ...)
  if count < 2 then fail('redis.log() requires two arguments or more.') end
  if not level then fail('First argument must be a number (log level).') end
  level = integer(level)
  if level < 0 or level > 3 then fail(is_of_7_4 and 'Invalid log level.' or 'Invalid debug level.') end
  local words = {}
  for i = 2, count do
    local word = select(i, ...)
    if is_text(word) then words[#words + 1] = tostring(word) end
  end
  native.log(level, concat(words, ' '))
end

local script_is_2 = true  -- whether redis.setresp has chosen RESP2

function redis.setresp(...)
  if select('#', ...) ~= 1 then fail('redis.setresp() requires one argument.') end
  local version = integer((...))
  if version ~= 2 and version ~= 3 then fail('RESP version must be 2 or 3.') end
  script_is_2 = version == 2
  native.set_resp(version)
end

function redis.set_repl(...)
  if select('#', ...) ~= 1 then fail('redis.set_repl() requires one argument.') end
  local flags = integer((...))
  if flags < 0 or flags > 3 then
    fail('Invalid replication flags. Use REPL_AOF, REPL_REPLICA, REPL_ALL or REPL_NONE.')
  end
  native.set_repl(flags)
end

-- The globals of scripts ------------------------------------------------------------------------------------------

for _, name in ipairs({'assert', 'collectgarbage', 'error', 'gcinfo', 'ipairs', 'rawequal', 'select', 'tonumber',
                       'tostring', 'type', '_VERSION'}) do
  globals[name] = true_globals[name]
end
for name, library in raw_pairs({
  string = string, math = math, table = table, coroutine = threads, cjson = true_globals.cjson,
  cmsgpack = true_globals.cmsgpack, struct = true_globals.struct, bit = true_globals.bit,
}) do
  globals[name] = view_of(library)
end
if is_of_7_4 then globals.os = view_of({clock = os.clock}) end
if not support.features.deprecated_api then globals.getfenv, globals.setfenv, globals.newproxy = nil end
support.array_metatable = view_of({__is_cjson_array = true})  -- for cjson.decode
globals.redis = view_of(redis)
if is_valkey then globals.server = globals.redis end
globals.__redis__err__handler = on_error
if support.features.engines then globals.__server__err__handler = on_error end

local function missing_global(_, name)
  if not is_text(name) then
    error('Second argument to luaProtectedTableError must be a string or number', 2)
  end
  error("Script attempted to access nonexistent global variable '" .. name .. "'", 2)
end

-- A view of a table of globals. Reading a missing global is an error.
local function view_of_globals(contents)
  raw_setmetatable(contents, {__index = missing_global})
  return view_of(contents, view_of({__index = missing_global}))
end

env = view_of_globals(globals)
globals._G = env
seen_string_metatable = view_of({__index = globals.string})

-- Replies ---------------------------------------------------------------------------------------------------------

local format_double, count_error = native.format_double, native.count_error

local function one_line(text)
  return (gsub(text, '[\r\n]', ' '))
end

-- Short lengths and small integers as text. Lua would convert them with sprintf, which is slow.
local DIGITS = {}
for number = 0, 9 do DIGITS[number] = tostring(number) end
for number = 10, 255 do
  local last = number % 10
  DIGITS[number] = DIGITS[(number - last) / 10] .. DIGITS[last]
end

local function whole(number)
  if number ~= number or number >= 9223372036854775808 or number < -9223372036854775808 then
    return '-9223372036854775808'
  end
  number = number < 0 and ceil(number) or floor(number)
  return DIGITS[number] or format('%.0f', number)
end

local function bulk(text)
  return '$' .. (DIGITS[#text] or #text) .. '\r\n' .. text .. '\r\n'
end

local encode

-- Appends a set, or a map if `with_values`, after its header. `width`: number of replies per key in RESP2.
local function append_all(out, contents, is_2, depth, mark, width, with_values)
  local at = #out + 1
  out[at] = ''
  local count = 0
  for key, value in raw_next, contents_of[contents] or contents do
    encode(out, key, is_2, depth + 1)
    if with_values then encode(out, value, is_2, depth + 1) end
    count = count + 1
  end
  out[at] = (is_2 and '*' .. count * width or mark .. count) .. '\r\n'
end

-- The encoded reply for a table with a field like `err`, or nil for an array. Maps and sets go to `out`.
local function special(out, value, is_2, depth)
  local field = raw_rawget(value, 'err')
  if type(field) == 'string' then
    count_error(field, raw_rawget(value, 'ignore_error_stats_update') == true)
    return '-' .. one_line(field) .. '\r\n'
  end
  field = raw_rawget(value, 'ok')
  if type(field) == 'string' then return '+' .. one_line(field) .. '\r\n' end
  field = raw_rawget(value, 'double')
  if type(field) == 'number' then
    local text = format_double(field)
    return is_2 and bulk(text) or ',' .. text .. '\r\n'
  end
  field = is_of_7_0 and raw_rawget(value, 'big_number')
  if type(field) == 'string' then
    field = one_line(field)
    return is_2 and bulk(field) or '(' .. field .. '\r\n'
  end
  field = is_of_7_0 and raw_rawget(value, 'verbatim_string')
  if type(field) == 'table' then
    local text, kind = raw_rawget(field, 'string'), raw_rawget(field, 'format')
    if type(text) == 'string' and type(kind) == 'string' then
      return is_2 and bulk(text) or '=' .. #text + 4 .. '\r\n' .. sub(kind .. '\0\0\0', 1, 3) .. ':' .. text .. '\r\n'
    end
  end
  field = raw_rawget(value, 'map')
  if type(field) == 'table' then
    append_all(out, field, is_2, depth, '%', 2, true)
    return ''
  end
  field = raw_rawget(value, 'set')
  if type(field) == 'table' then
    append_all(out, field, is_2, depth, '~', 1, false)
    return ''
  end
end

-- Appends the encoded reply for a value to `out`. `is_2`: the client uses RESP2.
function encode(out, value, is_2, depth)
  local kind = type(value)
  local at = #out + 1
  if kind == 'string' then
    out[at] = bulk(value)
  elseif kind == 'number' then
    out[at] = ':' .. (DIGITS[value] or whole(value)) .. '\r\n'
  elseif kind == 'boolean' then
    if script_is_2 then
      out[at] = value and ':1\r\n' or is_2 and '$-1\r\n' or '_\r\n'
    elseif is_2 then
      out[at] = value and ':1\r\n' or ':0\r\n'
    else
      out[at] = value and '#t\r\n' or '#f\r\n'
    end
  elseif kind ~= 'table' then
    out[at] = is_2 and '$-1\r\n' or '_\r\n'
  elseif depth > 180 then
    out[at] = '-ERR reached lua stack limit\r\n'
  else
    value = contents_of[value] or value
    -- Without a metatable, a table can be read directly, which is much faster than calls of `rawget`.
    local has_metatable = metatable_behind(value)
    if has_metatable or value.err or value.ok or value.double or value.big_number or value.verbatim_string
        or value.map or value.set then
      local wire = special(out, value, is_2, depth)
      if wire then
        if wire ~= '' then out[at] = wire end
        return
      end
    end
    out[at] = ''
    local count = 0
    while true do
      local element
      if has_metatable then element = raw_rawget(value, count + 1) else element = value[count + 1] end
      if element == nil then break end
      encode(out, element, is_2, depth + 1)
      count = count + 1
    end
    out[at] = '*' .. (DIGITS[count] or count) .. '\r\n'
  end
end

-- Calls from Python -----------------------------------------------------------------------------------------------

-- The result of a run for Python. A table would be slow to read there, so `true` and the encoded reply are
-- returned. For an error: `false`, its text, whether it was counted, and where it was raised.
local IS_REPLY = {string = true, number = true, boolean = true}

local client_is_2 = true  -- whether the client that runs the script uses RESP2

local function set_client_resp(version)
  client_is_2 = version == 2
end

local function outcome(ok, result)
  if not ok then
    if type(result) ~= 'table' then return false, nil, tostring(result) end
    -- Raw reads, since no protected call would catch the error of a metamethod here.
    local message, source, line = raw_rawget(result, 'err'), raw_rawget(result, 'source'), raw_rawget(result, 'line')
    if not is_text(message) then message = 'ERR unknown error' end
    if type(source) ~= 'string' or type(line) ~= 'number' or line % 1 ~= 0 then source, line = nil end
    return false, tostring(message), raw_rawget(result, 'ignore_error_stats_update') == true, source, line
  end
  local kind = type(result)
  if IS_REPLY[kind] then return result end
  if kind == 'table' then
    local out = {}
    encode(out, result, client_is_2, 0)
    return true, concat(out)
  end
end

-- The keys and arguments of a run, as two tables. If there are many, Python has passed two tables already.
local function split(key_count, ...)
  if key_count < 0 then return ... end
  return {unpack({...}, 1, key_count)}, {select(key_count + 1, ...)}
end

local function run_script(f, key_count, ...)
  globals.KEYS, globals.ARGV = split(key_count, ...)
  script_is_2 = true
  return outcome(raw_xpcall(f, on_error))
end

local function run_function(f, key_count, ...)
  local keys, arguments = split(key_count, ...)
  script_is_2 = true
  return outcome(raw_xpcall(function() return f(keys, arguments) end, on_error))
end

runners[run_script], runners[run_function] = true, true

-- Removes all true globals. Called after the setup, before any script runs.
local function close()
  for name in raw_pairs(true_globals) do true_globals[name] = nil end
  true_globals.debug = false
  watch()
end

local MUCH_GARBAGE_KB = 512

-- Undoes all that earlier scripts have left behind, or returns false. Since the shared tables are views, a script can
-- only have changed the settings of cjson and those of the collector.
local function reset()
  if support.has_used_settings then return false end
  globals.KEYS, globals.ARGV = nil
  raw_collectgarbage('setpause', 200)
  raw_collectgarbage('setstepmul', 200)
  raw_collectgarbage(raw_collectgarbage('count') > MUCH_GARBAGE_KB and 'collect' or 'restart')
  -- A collection only halves the buffer in which Lua has joined a long string.
  return raw_collectgarbage('count') <= MUCH_GARBAGE_KB
end

return {
  close = close, collect = raw_collectgarbage, compile = compile, reset = reset, run_function = run_function,
  run_script = run_script, set_client_resp = set_client_resp, watch = watch,
  inside = {
    compile = compile, constants = constants, contents_of = contents_of, env = env, fail = fail, globals = globals,
    hook_interval = hook_interval, is_text = is_text, metatable_of = metatable_of, native = native, plain = plain,
    redis = redis, refuse_change = refuse_change, view_of = view_of, view_of_globals = view_of_globals,
    watch_with = watch_with, features = support.features, support = support, READONLY = READONLY,
  },
}
