-- The workers whose latest claim was empty, longest idle first. The list is only a hint: any worker may claim at any time,
-- so it is written outside the steps, and a failure is ignored.
local storage = require('lib.storage')

local key = string.sub(storage.state_key, 1, -6) .. 'idle'
-- This many idle workers watch for the crashes of the others.
local WATCHERS, LAST_WATCHER = 3, '2'

-- The result of `first`, until the list changes.
local watchers

local function add(worker)
  watchers = nil
  redis.pcall('ZADD', key, 'NX', storage.text(storage.now), worker)
end

local function remove(worker)
  watchers = nil
  redis.pcall('ZREM', key, worker)
end

-- Returns the watchers.
local function first()
  watchers = watchers or redis.pcall('ZRANGE', key, '0', LAST_WATCHER)
  return watchers.err and {} or watchers
end

-- Whether a worker is idle, and not a watcher.
local function is_spare(worker)
  local rank = redis.pcall('ZRANK', key, worker)
  return type(rank) == 'number' and rank >= WATCHERS
end

return { add = add, remove = remove, first = first, is_spare = is_spare }
