-- Decides what becomes of a record, with all options. It follows `JobMachine.add`.
-- `extra`: tenant, set.
local constants = require('constants')
local extension = require('features.extension')
local features = require('lib.features')
local indexing = require('lib.indexing')
local ordering = require('lib.ordering')
local records = require('lib.records')
local spans = require('lib.spans')
local states = require('lib.states')
local transitions = require('lib.transitions')
local limits = require('limits')

local ext = extension.counters
local state = require('lib.partition').state

local admitting = {}

local read_options = {}

-- Returns the table for the options of the next record. All records share it.
function admitting.empty_options()
  read_options.tenant, read_options.set, read_options.max_waiting, read_options.history = false, false, false, false
  read_options.corrects, read_options.expires_at, read_options.is_awaited = false, false, false
  return read_options
end

-- Checks the options of a record. Returns the lane and key that follow from them.
function admitting.check_options(options, id, lane, key, redrives, fields)
  local set = options.set
  local is_internal = string.byte(id) == constants.INTERNAL_FIRST_BYTE
    and string.sub(id, 1, #constants.INTERNAL_PREFIX) == constants.INTERNAL_PREFIX
  options.set, options.is_plain = set and set ~= '' and #set <= limits.MAX_SET_BYTES and set, false
  options.max_waiting = options.max_waiting and not redrives and indexing.decimal(options.max_waiting)
  local has_past = id ~= '' and not redrives and not is_internal
  options.corrects = options.corrects and has_past and indexing.decimal(options.corrects)
  options.is_redriven = redrives and options.set and not is_internal
  options.copies_outcome = options.is_awaited == 'copy' and id ~= '' and not is_internal
  if is_internal then
    options.tenant, options.history, options.expires_at, options.is_awaited = false, false, false, false
    return records.INTERNAL_LANE, ''
  end
  local tenant = options.tenant
    and options.tenant ~= ''
    and #options.tenant <= limits.MAX_TENANT_BYTES
    and options.tenant
  local history = options.history
    and has_past
    and not options.corrects
    and features.imports.parse_history(options.history)
  if history then history.value = fields[2] end
  if tenant and key ~= '' then
    key = 'K' .. string.sub(ordering.key_name(lane, struct.pack('>Hc0', #tenant, tenant) .. fields[4]), 2)
  end
  options.tenant, options.history = tenant, history
  options.expires_at = options.expires_at and (id ~= '' or options.max_waiting) and indexing.decimal(options.expires_at)
  options.is_awaited = options.is_awaited and id ~= '' and not options.copies_outcome
  options.is_plain = not (tenant or history or options.max_waiting or options.corrects)
    and not (options.expires_at or options.is_awaited or options.is_redriven)
  return lane, key
end

-- Whether a record has the options that the jobs of a span share.
function admitting.fits_span(span, options)
  local shared = records.extra_of(span)
  if not options then return not (shared.set or shared.copies_outcome) end
  return (options.set or nil) == shared.set and (options.copies_outcome or nil) == shared.copies_outcome
end

function admitting.set_options(job, options)
  if options.tenant then job.extra = extension.with(job.extra, 'tenant', options.tenant) end
  if options.set then job.extra = extension.with(job.extra, 'set', options.set) end
  if options.expires_at then job.extra = extension.with(job.extra, 'expires_at', options.expires_at) end
  if options.copies_outcome then job.extra = extension.with(job.extra, 'copies_outcome', true) end
  if options.is_redriven then job.is_redriven = true end
  if options.is_awaited then job.is_awaited = true end
  if options.corrects then job.corrected_seq = options.corrects + 1 end
  if options.history or options.max_waiting then
    job.history, job.max_waiting = options.history, options.max_waiting
  end
end

-- `holder` is the unfinished job with its id, if any.
local function exceeds_max_waiting(job, holder, policy)
  if not job.max_waiting or job.history and job.history.state then return false end
  if job.lane == records.INTERNAL_LANE then return not holder and ext.internal_jobs >= job.max_waiting end
  if holder and (policy == 'replace' and holder.state ~= states.RUNNING or records.extra_of(holder).successor) then
    return false
  end
  local counts = state.counts
  local waiting = counts[states.DELAYED] + counts[states.WAITING] + counts[states.RETRYING]
  return waiting >= job.max_waiting and waiting - features.expiry.expired_count() >= job.max_waiting
end

local function is_taken(job, holder, policy)
  local is_internal = job.lane == records.INTERNAL_LANE
  if is_internal and features.sets.is_sealed(records.extra_of(job).set) then return true end
  if job.corrected_seq then return not (holder and holder.seq == job.corrected_seq and holder.state == states.FAILED) end
  if not holder then return false end
  if job.history then return not features.imports.is_newer_import(job.history, holder) end
  if holder.state >= states.COMPLETED or policy == 'replace' then return false end
  return policy ~= 'after' or holder.starts == 0 or is_internal
end

local function insert_with_id(job, holder)
  if holder and holder.state >= states.COMPLETED and records.extra_of(job).set then
    features.sets.superseded(holder, job)
  end
  if job.corrected_seq then features.output.hand_over(holder, job) end
  if holder then transitions.supersede(holder, job) end
  if job.id ~= '' then transitions.index_id(job.id, job.seq) end
  if job.history then
    features.imports.import_job(job, job.history)
  elseif job.lane == records.INTERNAL_LANE then
    features.internal_jobs.insert(job)
  else
    transitions.insert(job)
  end
end

function admitting.add(job, policy)
  local holder, set = job.id ~= '' and spans.job_with_id(job.id), records.extra_of(job).set
  local is_new = not job.history and not job.corrected_seq and job.lane ~= records.INTERNAL_LANE
  local expired
  if holder and is_new and records.extra_of(holder).expires_at and features.expiry.yields_id(holder, policy) then
    expired, holder = holder, nil
  end
  local unfinished = holder and holder.state < states.COMPLETED and holder
  if is_taken(job, holder, policy) then
    if set and is_new then features.sets.join(holder, set) end
    return transitions.discard(job, 't')
  end
  if exceeds_max_waiting(job, unfinished, policy) then return transitions.discard(job, 'f') end
  if expired then features.expiry.hand_over_id(expired, job) end
  if job.is_redriven then features.sets.redriven(holder, set) end
  local is_cancelled = set
    and job.lane ~= records.INTERNAL_LANE
    and not job.corrected_seq
    and features.sets.is_cancelled(set)
  -- An overdue job is cancelled before it becomes available.
  if is_cancelled and job.extra.due_at then job.state = states.DELAYED end
  -- A replacement must not end the set.
  if set then features.sets.growing = set end
  if unfinished and policy == 'after' then
    features.successors.insert(job, holder)
  else
    insert_with_id(job, holder)
  end
  if job.is_awaited and job.state < states.COMPLETED then features.outcomes.expect(job) end
  if not set then return end
  features.sets.growing = nil
  if is_cancelled and job.state < states.COMPLETED then
    transitions.discards[job.seq] = 't'
    transitions.finish(job, states.CANCELLED)
  end
  features.sets.review(set)
end

return admitting
