-- Cancels jobs that wait to run, as far as one step reaches.
-- Arguments: the states (one byte each), the tenant or 0 for all, the first seq, the last seq or 0 for
-- the end of the log.
-- Result: { the number of cancelled jobs, the seq to continue from or 0, the last seq }.
local features = require('lib.features')
local reading = require('lib.reading')
local records = require('lib.records')
local request = require('lib.request')
local spans = require('lib.spans')
local states = require('lib.states')
local transitions = require('lib.transitions')

local args = request.args
local state = require('lib.partition').state

local state_bytes, tenant, first, last = unpack(args)
local job_states, includes = { string.byte(state_bytes, 1, -1) }, {}
for _, job_state in ipairs(job_states) do
  includes[job_state] = true
end

local function matches(job) return job.seq <= last and (tenant == 0 or (records.extra_of(job).tenant or '') == tenant) end

-- Replaces a waiting span with its single jobs, all of which this step must cancel. Splitting them off one by one would
-- copy the rest of the span each time.
local function dissolve(span)
  for at = 1, records.size_of(span) do
    local job = spans.slice(span, at, at)
    if at > 1 then job.turn = 0 end -- The index lists only the first job of a span as ready.
    records.jobs[job.seq] = job
  end
end

return request.respond(function()
  -- A job that was leased ahead counts as waiting if it returns without a start.
  local count, includes_leased = 0, includes[states.WAITING]
  if last == 0 then last = state.cursor end
  if tenant == 0 and includes_leased then state.purged_token = state.token end
  if tenant ~= 0 and not features.tenants.start_purge(tenant, job_states, includes_leased) then return { 0, 0, last } end
  local from = reading.scan(job_states, first, false, function(seq, job)
    if seq > last then return true end
    if tenant ~= 0 and not matches(job) then return false end
    -- Only a job with `extra` can be a span, or have a successor.
    if job.extra then
      local size = records.size_of(job)
      if size > 1 and job.seq == seq and seq + size - 1 <= last then dissolve(job) end
      job = spans.get_job(seq)
      if includes[states.DELAYED] and features.successors.matches(job, matches) then count = count + 1 end
    end
    transitions.finish(job, states.CANCELLED)
    count = count + 1
  end)
  return { count, from <= last and from or 0, last }
end)
