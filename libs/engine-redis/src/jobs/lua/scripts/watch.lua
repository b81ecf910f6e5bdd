-- Reports the jobs that differ from what their watchers have seen, and marks the others, so that a change is announced.
-- Arguments: for each job its id and seq as in await.lua, then the seen seq (0 for none), number of items, state, starts
-- and progress. The last three are 0, '' and 0 if absent.
-- Result: for each job 0 if it is unknown, its seq if it is unchanged, or { the job with its result, items, their total
-- number }. It covers only the first jobs if the reports are large.
local features = require('lib.features')
local reading = require('lib.reading')
local records = require('lib.records')
local request = require('lib.request')
local spans = require('lib.spans')
local states = require('lib.states')
local storage = require('lib.storage')

local args = request.args
local state = require('lib.partition').state

local VALUES_PER_JOB = 7

local function awaited_job(id, seq)
  local job = seq > 0 and records.get_stored(seq)
  return job and job.id == id and records.extra_of(job).is_awaited and job
end

local function replacement_of(id, seq)
  local job = seq > 0 and awaited_job(id, features.watching.kept_seq(id))
  return job and job.extra.held_from <= seq and seq < job.seq and job
end

return request.respond(function()
  local result, bytes, items = {}, 0, 0
  for at = 1, #args / VALUES_PER_JOB do
    local last = at * VALUES_PER_JOB
    local id, known_seq, seq, outputs, job_state, starts, progress = unpack(args, last - VALUES_PER_JOB + 1, last)
    -- The seen job may have ended between two waits, and its watcher needs that end even if a new job has the id.
    local job = awaited_job(id, known_seq) or awaited_job(id, seq) or replacement_of(id, seq) or spans.job_with_id(id)
    if not job and seq > 0 then job = awaited_job(id, features.outcomes.kept_seq(id)) end
    if seq > state.cursor and (not job or records.extra_of(job).is_dropped and job.seq ~= known_seq) then
      local copy = features.outcome_copies.find(id)
      if copy and (not job or copy.seq > job.seq) then job = copy end
    end
    if not job then
      result[at] = 0
    elseif
      job.seq == seq
      and job.state == job_state
      and job_state < states.COMPLETED
      and job.starts == starts
      and (records.extra_of(job).progress or 0) == progress
      and features.output.count_of(job) <= outputs
    then
      features.watching.hold(job)
      if not records.extra_of(job).is_watched then records.set_extra(job, 'is_watched', true) end
      result[at] = job.seq
    else
      local from = job.seq == seq and outputs or 0
      local read, size = features.output.read(job, from)
      if job.state < states.COMPLETED or from + #read ~= features.output.count_of(job) then
        features.watching.hold(job)
      end
      result[at] = { reading.describe(job, true, false), read, features.output.count_of(job) }
      bytes, items = bytes + size + #(reading.result_of(job) or ''), items + #read
      if bytes >= storage.STEP_BYTES or items >= 10 * storage.STEP_JOBS then break end
    end
  end
  return result
end)
