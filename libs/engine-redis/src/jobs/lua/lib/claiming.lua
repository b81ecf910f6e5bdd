-- Leases the jobs of a claim. scripts/claim.lua describes the arguments and the result.
local events = require('lib.events')
local features = require('lib.features')
local idle_workers = require('lib.idle_workers')
local lease_pages = require('lib.lease_pages')
local ordering = require('lib.ordering')
local pending = require('lib.pending')
local picking = require('lib.picking')
local records = require('lib.records')
local request = require('lib.request')
local spans = require('lib.spans')
local states = require('lib.states')
local storage = require('lib.storage')

local args = request.args
local now = storage.now
local state = require('lib.partition').state

local worker, number, lease_ms, grace_ms, count, max_bytes, per_key_max, ignores_keys, takes_internal =
  unpack(args, 2, 10)
local kinds, terms = {}, { now + lease_ms, now + grace_ms, worker .. '~' }
-- The leased jobs and spans, and the number and size of their jobs.
local leased, leased_count, bytes, checkpoint_bytes = {}, 0, 0, 0
for at = 11, #args do
  kinds[args[at]] = true
end
count, max_bytes = math.min(count, storage.STEP_JOBS), math.min(max_bytes, storage.STEP_BYTES)

local function lease(job)
  local size, sizes = records.size_of(job), records.extra_of(job).sizes
  job.token, job.starts, job.started_at = math.max(state.token + 1, now * 1000), job.starts + 1, now
  records.set_state(job, states.RUNNING)
  lease_pages.put_leases(job.token, size, job.seq, terms)
  if state.extension then features.hooks.count_leases(job, size) end
  local extra = job.extra
  if extra then
    extra.progress, extra.error, extra.overtakes, extra.blocked_until = nil, nil, nil, nil
    checkpoint_bytes = checkpoint_bytes + (extra.checkpoint_bytes or 0)
    if extra.expired then require('lib.expired_leases').supersede(job) end
    if extra.min_lease_ms then lease_pages.extend(job.token, now + extra.min_lease_ms) end
  end
  leased[#leased + 1], leased_count, state.token = job, leased_count + size, job.token + size - 1
  for at = 1, size do
    bytes = bytes + (sizes and sizes[at] or job.bytes)
  end
end

local function is_full() return leased_count >= count or bytes >= max_bytes or checkpoint_bytes >= storage.STEP_BYTES end

local function lease_from_key(job)
  local priorities, delays_higher = ordering.priorities(), false
  if priorities then
    job, delays_higher = priorities.contest(job, kinds)
  end
  if not job then return end
  local list, most = ordering.key_list(job.key), (delays_higher or records.extra_of(job).tenant) and 1 or per_key_max
  repeat
    lease(job)
    list.leases = list.leases + 1
    job = list.leases < most and not is_full() and job.next > 0 and records.get_stored(job.next)
  until not job
    or job.state ~= states.WAITING
    or records.extra_of(job).postponed_until
    or not kinds[records.kind_of(job)]
end

local function lease_without_key(job, lanes)
  local name = job.key
  ordering.leave_key(job)
  job.key = ''
  lease(job)
  local following = ordering.open_key(name)
  if following and records.extra_of(following).tenant then return features.fairness.add_ready(following) end
  local lane = following and lanes[following.lane]
  if lane then picking.add_member(lane, spans.ready_member(following)) end
end

-- Returns the entries of jobs and spans, which are in the order of their seqs. Consecutive ones are read together.
local function read_entries_of(wanted)
  local entries, at = {}, 1
  while wanted[at] do
    local from = wanted[at].seq
    local to = from - 1
    while wanted[at] and wanted[at].seq == to + 1 do
      to, at = to + records.size_of(wanted[at]), at + 1
    end
    -- Scattered jobs need one read each, and this format is faster than that of `text`.
    local first = string.format('%d', from)
    local found = redis.call('XRANGE', storage.log_key, first, to == from and first or storage.text(to))
    local has_gaps = #found <= to - from
    for index = 1, #found do
      entries[has_gaps and require('stream').seq_of(found[index][1]) or from + index - 1] = found[index]
    end
  end
  return entries
end

local function history_of(job)
  local extra = records.extra_of(job)
  local checkpoint = extra.checkpoint_bytes and features.output.checkpoint_of(job)
  local due_at = job.lane == records.INTERNAL_LANE and (extra.due_at or 0)
  if not (job.starts > 1 or extra.attempt or extra.crashes or extra.is_restarted or checkpoint or due_at) then
    return 0
  end
  return {
    job.starts,
    extra.attempt or 1,
    extra.crashes or 0,
    extra.is_restarted and 1 or 0,
    extra.failures or 0,
    checkpoint or 0,
    due_at or '',
  }
end

local function sorted_by_seq(jobs)
  local is_sorted = true
  for at = 2, #jobs do
    is_sorted = is_sorted and jobs[at - 1].seq < jobs[at].seq
  end
  if is_sorted then return jobs end
  -- Sorting numbers needs no call for each comparison.
  local sorted = {}
  for at = 1, #jobs do
    sorted[at] = jobs[at].seq
  end
  table.sort(sorted)
  for at = 1, #sorted do
    sorted[at] = records.jobs[sorted[at]]
  end
  return sorted
end

local function describe_leases()
  local batches, others = {}, leased
  -- One job is too small a part of any batch.
  if leased_count > 1 then
    batches, others = require('lib.recent').find_batches(sorted_by_seq(leased))
  end
  local entries, is_read, result, size = read_entries_of(others), {}, { nil, nil, nil, nil, nil, nil }, 0
  for at = 1, #others do
    is_read[others[at]] = true
  end
  for index = 1, #leased do
    local job = leased[index]
    local extra, token, length = records.extra_of(job), job.token, records.size_of(job)
    result[size + 1], result[size + 2], result[size + 3], result[size + 4], result[size + 5], result[size + 6], size =
      token, length, extra.ids or { job.id }, records.kind_of(job), history_of(job), job.seq - 1, size + 6
    if is_read[job] then
      local own = {}
      for at = 1, length do
        own[at] = entries[job.seq + at - 1] or 0
        if own[at] == 0 then
          -- An operator has deleted its entry. The step announces the lane, so that the worker claims again.
          require('lib.transitions').finish(require('lib.leases').end_lease(token + at - 1), states.CANCELLED)
          pending.ready_lanes[job.lane] = true
        end
      end
      result[size] = own
    end
  end
  return { batches, result }
end

-- Returns the result, or nil if no job is ready.
local function claim()
  local levels, lanes = picking.open_lanes(kinds, 16)
  while not is_full() do
    local job
    if takes_internal == 1 and state.extension and state.extension.internal_jobs > 0 then
      job = features.internal_jobs.pick(count - leased_count)
    end
    job = job or picking.pick(levels, count - leased_count, max_bytes - bytes)
    if not job then break end
    if ignores_keys == 1 then ordering.free_keys(job) end
    if job.key == '' then
      lease(job)
    elseif ignores_keys == 1 then
      lease_without_key(job, lanes)
    else
      lease_from_key(job)
    end
  end
  if #leased == 0 then return nil end
  -- The record is removed together with the worker.
  local has_record = storage.get_field('w' .. worker)
  if not has_record then storage.write('ZADD', storage.workers_key, 'NX', storage.text(now), worker) end
  pending.fields['w' .. worker], state.is_touched = struct.pack('>ddd', number, leased[1].token, state.token), true
  idle_workers.remove(worker)
  events.report_claim()
  return describe_leases()
end

return { claim = claim }
