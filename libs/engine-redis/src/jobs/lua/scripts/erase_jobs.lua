-- Cancels and removes a tenant's unfinished jobs, as far as one step reaches. It follows `Transitions.erase`.
-- Arguments: the tenant, the first seq, the last seq or 0 for the end of the log.
-- Result: { 0, the seq to continue from or 0, the last seq }.
local features = require('lib.features')
local reading = require('lib.reading')
local records = require('lib.records')
local request = require('lib.request')
local spans = require('lib.spans')
local states = require('lib.states')
local transitions = require('lib.transitions')

local state = require('lib.partition').state

local tenant, first, last = unpack(request.args)
local job_states = { states.DELAYED, states.WAITING, states.RUNNING, states.RETRYING }

local function is_own(job) return records.extra_of(job).tenant == tenant end

return request.respond(function()
  if last == 0 then last = state.cursor end
  if not features.tenants.start_purge(tenant, job_states, false) then return { 0, 0, last } end
  local from = reading.scan(job_states, first, false, function(seq)
    if seq > last then return true end
    if not is_own(spans.find_stored(seq)) then return false end
    local job = spans.get_job(seq)
    job.keeps_successor = features.successors.matches(job, function(successor) return not is_own(successor) end)
    transitions.finish(job, states.CANCELLED)
    -- `finish` has already dropped a job without an id, and one whose successor has taken its id.
    if job.id ~= '' and not job.keeps_successor then transitions.drop(job) end
  end)
  return { 0, from <= last and from or 0, last }
end)
