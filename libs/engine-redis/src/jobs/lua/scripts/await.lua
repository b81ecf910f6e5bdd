-- Returns the jobs that have finished, and marks the others, so that their end is announced.
-- Arguments: for each job its id, and the seq that it is known to have had, or 0.
-- Result: for each job 0 if it is unknown, its seq if it is unfinished, or the job with its result. It covers only the
-- first jobs if the results are large.
local reading = require('lib.reading')
local records = require('lib.records')
local request = require('lib.request')
local spans = require('lib.spans')
local states = require('lib.states')
local storage = require('lib.storage')

local args = request.args

return request.respond(function()
  local result, bytes = {}, 0
  for at = 1, #args / 2 do
    -- The retention or a new job with the id may have dropped it since. A job that was replaced is not awaited.
    local id, job = args[2 * at - 1], args[2 * at] > 0 and records.get_stored(args[2 * at])
    if not job or job.id ~= id or not records.extra_of(job).is_awaited then job = spans.job_with_id(id) end
    if not job then
      result[at] = 0
    elseif job.state < states.COMPLETED then
      if not records.extra_of(job).is_awaited then records.set_extra(job, 'is_awaited', true) end
      result[at] = job.seq
    else
      result[at], bytes = reading.describe(job, true, false), bytes + #(reading.result_of(job) or '')
      if bytes >= storage.STEP_BYTES then break end
    end
  end
  return result
end)
