-- Counts jobs and workers.
-- Arguments: 1 to find the first unfinished job.
-- Result: { the count of each state, for how many ms the oldest ready job has been available, the workers, the offset of
-- the first unfinished job or 0, when the next delayed or retrying job is due (0 without delayed jobs), the ready
-- internal jobs, the time }.
local features = require('lib.features')
local reading = require('lib.reading')
local records = require('lib.records')
local request = require('lib.request')
local states = require('lib.states')
local storage = require('lib.storage')
local timers = require('lib.timers')

local now = storage.now
local state = require('lib.partition').state

return request.respond(function()
  local oldest, due_at = now, timers.first_time('t')
  for _, member in ipairs((reading.lane_heads('r'))) do
    local job = records.get_stored(storage.last_number(member))
    if string.byte(job.lane) > 0 then oldest = math.min(oldest, job.since) end
  end
  if state.extension then oldest = math.min(oldest, features.tenants.oldest_ready()) end
  local internal = 'r' .. records.INTERNAL_LANE
  local unfinished = { states.DELAYED, states.WAITING, states.RUNNING, states.RETRYING }
  return {
    state.counts,
    now - oldest,
    redis.call('ZCOUNT', storage.workers_key, '(' .. storage.text(now), '+inf'),
    request.args[1] == 1 and math.min(reading.lowest_seq(unfinished) - 1, state.cursor) or 0,
    state.counts[states.DELAYED] > 0 and due_at < storage.NEVER and due_at or 0,
    state.extension and redis.call('ZLEXCOUNT', storage.index_key, '[' .. internal, '(' .. internal .. '\255') or 0,
    now,
  }
end)
