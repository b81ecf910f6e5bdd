-- Ends the leases of silent workers, and handles their late calls. It follows late-leases.ts in libs/job-store.
local expired_leases = require('lib.expired_leases')
local features = require('lib.features')
local lease_pages = require('lib.lease_pages')
local leases = require('lib.leases')
local ordering = require('lib.ordering')
local presence = require('lib.presence')
local records = require('lib.records')
local spans = require('lib.spans')
local states = require('lib.states')

local now = require('lib.storage').now
local state = require('lib.partition').state

local function key_list_of(job) return job.key ~= '' and ordering.key_list(job.key) end

local function expire(token)
  local channel, list = lease_pages.worker_of(token), key_list_of(spans.get_job(lease_pages.leased_seq(token)))
  local claim = list and list.claim or token
  if list then list.claim = claim end
  local job = leases.end_lease(token)
  if not job then return end
  -- A stored lease may name a channel without lease times. Its worker makes no late calls.
  if presence.times_of(channel) then expired_leases.add(job, token, channel, claim) end
  leases.count_crash(job)
end

local function other_claim_has_key(job, lease)
  local list = key_list_of(job)
  if not list then return false end
  if list.leases > 0 then return list.claim ~= lease.claim end
  return ordering.priorities() and select(2, ordering.priorities().rivals_of(job.key))
end

local function is_revivable(job, lease)
  return expired_leases.latest(job) == lease and not other_claim_has_key(job, lease)
end

-- Otherwise the job would start before an earlier one of its key, which another worker has retried or released.
local function holds_first_of_key(job, lease)
  local list = key_list_of(job)
  if not list then return true end
  local first = records.get_stored(list.first)
  local holder = first.token > 0 and list or expired_leases.latest(first)
  return holder and holder.claim == lease.claim
end

local function acknowledge(job, lease)
  expired_leases.remove(job, lease)
  records.set_extra(job, 'crashes', nil)
end

local function revive(job, lease)
  local list = key_list_of(job)
  if list and ordering.priorities() then ordering.priorities().close(job.key) end
  ordering.make_unready(list and records.get_stored(list.first) or job)
  if list then
    list.leases, list.claim = list.leases + 1, lease.claim
  end
  acknowledge(job, lease)
  job.token = lease.token
  records.set_state(job, states.RUNNING)
  local lease_ms, grace_ms = presence.times_of(lease.channel)
  lease_pages.put_leases(job.token, 1, job.seq, { now + lease_ms, now + grace_ms, lease.channel })
  presence.workers[lease.channel] = 0
  if state.extension then features.hooks.count_leases(job, 1) end
end

-- Revives a lease if its worker may go on running the job, and returns the job's seq then.
local function resume(token)
  local job, lease = expired_leases.find(token)
  if not (job and is_revivable(job, lease) and holds_first_of_key(job, lease)) then return nil end
  revive(job, lease)
  return job.seq
end

-- Revives a lease for its settlement. If that is impossible, it only records that the run did not crash.
local function admit_settlement(token, has_started)
  local job, lease = expired_leases.find(token)
  if not job then return end
  if is_revivable(job, lease) then return revive(job, lease) end
  acknowledge(job, lease)
  if not has_started then return end
  -- A job that always blocks for longer than its lease would otherwise pass between two workers indefinitely.
  local run_ms = now - math.floor(token / 1000)
  job.extra.min_lease_ms = math.max(job.extra.min_lease_ms or 0, 2 * run_ms)
  if job.token > 0 then lease_pages.extend(job.token, now + job.extra.min_lease_ms) end
end

return { expire = expire, resume = resume, admit_settlement = admit_settlement }
