-- Decides what becomes of a record, with all options. It follows `JobMachine.add`.
-- `extra`: tenant, set.

-- Checks `read_options`. Returns the lane and key that follow from them.
function admitting.check_options(id, lane, key, redrives, fields)
  local options, set = read_options, read_options.set
  local is_internal = string.byte(id) == INTERNAL_FIRST_BYTE and sub(id, 1, #INTERNAL_PREFIX) == INTERNAL_PREFIX
  options.set, options.is_plain = set and set ~= '' and #set <= MAX_SET_BYTES and set, false
  options.max_waiting = options.max_waiting and not redrives and decimal(options.max_waiting)
  if is_internal then
    options.tenant, options.history = false, false
    return INTERNAL_LANE, ''
  end
  local tenant = options.tenant and options.tenant ~= '' and #options.tenant <= MAX_TENANT_BYTES and options.tenant
  local history = options.history and id ~= '' and not redrives and parse_history(options.history)
  if history then history.value = fields[2] end
  if tenant then new_fields[#new_fields + 1] = 'T' .. tenant end
  if tenant and key ~= '' then key = 'K' .. sub(key_name(lane, pack('>Hc0', #tenant, tenant) .. fields[4]), 2) end
  options.tenant, options.history, options.is_plain = tenant, history, not (tenant or history or options.max_waiting)
  return lane, key
end

function admitting.set_options(job, options)
  if options.tenant then job.extra = features.with(job.extra, 'tenant', options.tenant) end
  if options.set then job.extra = features.with(job.extra, 'set', options.set) end
  if options.history or options.max_waiting then job.history, job.max_waiting = options.history, options.max_waiting end
end

-- `holder` is the unfinished job with its id, if any.
local function exceeds_max_waiting(job, holder)
  if not job.max_waiting or job.history and job.history.state then return false end
  if job.lane == INTERNAL_LANE then return not holder and ext.internal_jobs >= job.max_waiting end
  if holder and (holder.state ~= RUNNING or extra_of(holder).successor) then return false end
  local counts = state.counts
  return counts[DELAYED] + counts[WAITING] + counts[RETRYING] >= job.max_waiting
end

local function is_taken(job, holder, policy)
  local is_internal = job.lane == INTERNAL_LANE
  if is_internal and job_sets.is_sealed(extra_of(job).set) then return true end
  if not holder then return false end
  if job.history then return not is_newer_import(job.history, holder) end
  if holder.state >= COMPLETED or policy == 'replace' then return false end
  return policy ~= 'after' or holder.state ~= RUNNING or is_internal
end

local function insert_with_id(job, holder)
  if holder and holder.state >= COMPLETED then job_sets.superseded(holder, job) end
  if holder then supersede(holder, job) end
  if job.id ~= '' then index_id(job.id, job.seq) end
  if job.history then import_job(job, job.history)
  elseif job.lane == INTERNAL_LANE then internal_jobs.insert(job)
  else insert(job) end
end

function admitting.add(job, policy)
  local holder, set = job.id ~= '' and job_with_id(job.id), extra_of(job).set
  local unfinished = holder and holder.state < COMPLETED and holder
  if is_taken(job, holder, policy) then return discard(job, 't') end
  if exceeds_max_waiting(job, unfinished) then return discard(job, 'f') end
  local is_cancelled = job.lane ~= INTERNAL_LANE and job_sets.is_cancelled(set)
  -- An overdue job is cancelled before it becomes available.
  if is_cancelled and job.extra.due_at then job.state = DELAYED end
  -- A replacement must not end the set.
  job_sets.growing = set
  if unfinished and policy == 'after' then successors.insert(job, holder) else insert_with_id(job, holder) end
  job_sets.growing = nil
  if not set then return end
  if is_cancelled and job.state < COMPLETED then finish(job, CANCELLED) end
  job_sets.review(set)
end

function admitting.add_each(span)
  for at = 1, size_of(span) do add(slice(span, at, at)) end
end
