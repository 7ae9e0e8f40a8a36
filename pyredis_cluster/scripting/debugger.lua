-- Defines the functions of `redis` for scripts that are debugged, and the hook that stops these scripts.
-- Runs after sandbox.lua and gets its `inside` as the argument.

local inside = ...
local native, globals, redis, contents_of = inside.native, inside.globals, inside.redis, inside.contents_of
local getinfo, getlocal, sethook = debug.getinfo, debug.getlocal, debug.sethook
local raw_pcall, create, resume, status = pcall, coroutine.create, coroutine.resume, coroutine.status
local error, type, tostring, next, select, unpack = error, type, tostring, next, select, unpack
local find, format, gsub, sub = string.find, string.format, string.gsub, string.sub
local concat = table.concat
local OWN = getinfo(1, 'S').source
local MAX_DEPTH = 10

-- Values ----------------------------------------------------------------------------------------------------------

-- A value as text. A table with the keys 1 to n is shown without them.
local function describe(value, depth)
  if depth == MAX_DEPTH then return '<max recursion level reached! Nested table?>' end
  local kind = type(value)
  if kind == 'string' then return native.quote(value) end
  if kind == 'number' then return format('%g', value) end
  if kind == 'boolean' or kind == 'nil' then return tostring(value) end
  if kind ~= 'table' then return '"' .. gsub(tostring(value), ': ', '@') .. '"' end
  local elements, pairs_, count, is_list = {}, {}, 0, true
  for key, element in next, contents_of[value] or value do
    count = count + 1
    if key ~= count then is_list = false end
    elements[count] = describe(element, depth + 1)
    pairs_[count] = '[' .. describe(key, depth + 1) .. ']=' .. elements[count]
  end
  return '{' .. concat(is_list and elements or pairs_, '; ') .. '}'
end

-- The text that Redis prints for an error, which may be a table.
local function text_of(raised)
  raised = inside.plain(raised)
  return tostring(type(raised) == 'table' and raised.err or raised)
end

-- Commands of the client that need the stack. They are called by the hook, so the script is at level 3. ------------

local SCRIPT = 3
local orders = {}

function orders.locals()
  local shown, i = false, 1
  local name, value = getlocal(SCRIPT, i)
  while name do
    if name ~= '(*temporary)' then
      native.show('<value> ' .. name .. ' = ' .. describe(value, 0))
      shown = true
    end
    i = i + 1
    name, value = getlocal(SCRIPT, i)
  end
  if not shown then native.note('No local variables in the current context.') end
end

function orders.variable(wanted)
  local level = SCRIPT
  local info = getinfo(level, 'S')
  while info do
    if info.source ~= OWN then
      local i = 1
      local name, value = getlocal(level, i)
      while name do
        if name == wanted then
          native.show('<value> ' .. describe(value, 0))
          return
        end
        i = i + 1
        name, value = getlocal(level, i)
      end
    end
    level = level + 1
    info = getinfo(level, 'S')
  end
  if wanted == 'KEYS' or wanted == 'ARGV' then
    native.show('<value> ' .. describe(globals[wanted], 0))
  else
    native.note('No such variable.')
  end
end

function orders.trace()
  local level = SCRIPT
  local info = getinfo(level, 'Snl')
  while info do
    if find(info.short_src, 'user_script', 1, true) then
      native.note((level == SCRIPT and 'In ' or 'From ') .. (info.name or 'top level') .. ':')
      native.note_line(info.currentline)
    end
    level = level + 1
    info = getinfo(level, 'Snl')
  end
end

local on_eval_count

function on_eval_count()
  local message = native.breathe()
  if message then
    sethook(on_eval_count, 'l')
    error(message, 0)
  end
end

-- Runs code of the client in a coroutine: no hook is called within a hook, so nothing could end an endless loop.
function orders.eval(code)
  local f, problem = inside.compile('return ' .. code, '@ldb_eval')
  if not f then f, problem = inside.compile(code, '@ldb_eval') end
  if not f then
    native.note('<error> ' .. problem)
    return
  end
  local thread = create(f)
  sethook(thread, on_eval_count, '', inside.hook_interval)
  local ok, result = resume(thread)
  if ok then
    native.show('<retval> ' .. describe(result, 0))
  else
    native.note('<error> ' .. text_of(result))
  end
end

local function on_line(_, line)
  local info = getinfo(2, 'S')
  if info.source == OWN then return end
  local order, argument = native.reached(line, find(info.short_src, 'user_script', 1, true) ~= nil)
  while order do
    if order == 'fail' then error({err = 'ERR ' .. argument}) end
    orders[order](argument)
    order, argument = native.next_order()
  end
end

inside.watch_with(on_line, 'l', 0)

-- The table `redis` -----------------------------------------------------------------------------------------------

function redis.replicate_commands()
  return true
end

redis.breakpoint = native.breakpoint

function redis.debug(...)
  local shown = {...}
  for i = 1, select('#', ...) do shown[i] = describe(shown[i], 0) end
  native.debug(concat(shown, ', '))
end

-- These functions also print their errors in the debugger.

local function finish(ok, ...)
  if ok then return ... end
  local raised = inside.plain((...))
  if type(raised) == 'table' and type(raised.err) == 'string' then
    native.note_error((gsub(raised.err, '^ERR ', '')))
  end
  error(raised, 0)
end

for _, name in ipairs({'sha1hex', 'log', 'setresp', 'set_repl', 'acl_check_cmd'}) do
  local f = redis[name]
  redis[name] = f and function(...)
    local results = {finish(raw_pcall(f, ...))}
    return unpack(results)
  end
end

local error_reply = redis.error_reply

function redis.error_reply(...)
  local message = ...
  if select('#', ...) ~= 1 or type(message) ~= 'string' then
    native.note_error('wrong number or type of arguments')
  else
    native.note_error(sub(message, 1, 1) == '-' and message or '-' .. message)
  end
  return (error_reply(...))
end
