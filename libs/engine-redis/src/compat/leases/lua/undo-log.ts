/**
 * The Lua functions that make a script all-or-nothing. Redis does not undo the writes of a script that fails, and a
 * corrupt value may be found only after earlier writes, because those decide what is read next. Each write therefore
 * records what it replaces, and `atomically` restores that after an error.
 *
 * Streams and whole keys are not restored. A script changes those only when it has nothing left to read or validate.
 */
export const UNDO_LOG_LUA = `
local undo_log = {}
local function on_failure(undo) undo_log[#undo_log + 1] = undo end

-- Runs a command with any number of arguments, of which the Lua stack holds only a few thousand. It is not undone.
local function call_with(command, key, args)
  for from = 1, #args, 2000 do redis.call(command, key, unpack(args, from, math.min(#args, from + 1999))) end
end

-- Records the values of every step-th word of args, which are fields of a hash.
local function keep_fields(key, args, step)
  for from = 1, #args, 2000 do
    local fields = {}
    for at = from, math.min(#args, from + 1999), step do fields[#fields + 1] = args[at] end
    local values = redis.call('HMGET', key, unpack(fields))
    on_failure(function()
      for at, field in ipairs(fields) do
        if values[at] then redis.call('HSET', key, field, values[at]) else redis.call('HDEL', key, field) end
      end
    end)
  end
end
local function set_fields(key, fields_and_values)
  keep_fields(key, fields_and_values, 2)
  call_with('HSET', key, fields_and_values)
end
local function delete_fields(key, fields)
  keep_fields(key, fields, 1)
  call_with('HDEL', key, fields)
end

local function keep_score(key, member)
  local score = redis.call('ZSCORE', key, member)
  on_failure(function()
    if score then redis.call('ZADD', key, score, member) else redis.call('ZREM', key, member) end
  end)
end
local function add_members(key, scores_and_members)
  for at = 2, #scores_and_members, 2 do keep_score(key, scores_and_members[at]) end
  call_with('ZADD', key, scores_and_members)
end
local function remove_members(key, members)
  for _, member in ipairs(members) do keep_score(key, member) end
  call_with('ZREM', key, members)
end

local function push_front(key, items)
  if #items == 0 then return end
  call_with('LPUSH', key, items)
  on_failure(function() redis.call('LPOP', key, text(#items)) end)
end
local function push_back(key, items)
  if #items == 0 then return end
  call_with('RPUSH', key, items)
  -- Rebuilding the list needs no RPOP, which an existing ACL may not allow.
  on_failure(function()
    local all = redis.call('LPOP', key, '4294967295')
    for _ = 1, #items do table.remove(all) end
    call_with('RPUSH', key, all)
  end)
end
local function pop_front(key, count)
  local items = redis.call('LPOP', key, text(count)) or {}
  on_failure(function()
    for at = #items, 1, -1 do redis.call('LPUSH', key, items[at]) end
  end)
  return items
end

-- Returns the result of body. If that fails, it undoes the writes and returns an error that names the subject.
local function atomically(subject, body)
  local is_done, result = pcall(body)
  if is_done then return result end
  for at = #undo_log, 1, -1 do undo_log[at]() end
  local cause = type(result) == 'table' and result.err or tostring(result)
  if string.find(cause, '^NOPERM ') then return redis.error_reply(cause) end
  return redis.error_reply('ERR cannot update ' .. subject .. ', and nothing was changed: ' .. string.gsub(cause, '^ERR ', ''))
end
`;
