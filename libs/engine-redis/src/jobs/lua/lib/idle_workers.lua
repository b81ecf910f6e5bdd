-- The workers whose latest claim was empty, longest idle first. The list is only a hint: any worker may claim at any time,
-- so it is written outside the steps, and a failure is ignored.
local storage = require('lib.storage')

local key = string.sub(storage.state_key, 1, -6) .. 'idle'

local function add(worker) redis.pcall('ZADD', key, 'NX', storage.text(storage.now), worker) end

local function remove(worker) redis.pcall('ZREM', key, worker) end

-- Returns up to three workers.
local function first()
  local workers = redis.pcall('ZRANGE', key, '0', '2')
  return workers.err and {} or workers
end

return { add = add, remove = remove, first = first }
