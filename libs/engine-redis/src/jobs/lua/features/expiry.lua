-- An expired job waits for a worker to report it. Meanwhile it holds neither its id nor a part of `maxWaiting`.
-- `extra`: expires_at. `index`: x time seq, while the job is delayed, waiting or retrying.
local features = require('lib.features')
local pending = require('lib.pending')
local records = require('lib.records')
local states = require('lib.states')
local storage = require('lib.storage')

local now = storage.now

local CHECKED_MEMBERS = 16

local expiry = {}

-- The expired members of the stored index, once they are counted, and how this step changes their number.
local stored_count, change = nil, 0

local function is_waiting(job) return job.state < states.COMPLETED and job.state ~= states.RUNNING end

function expiry.count(job, sign)
  if not is_waiting(job) then return end
  pending.members[struct.pack('>c1dd', 'x', job.extra.expires_at, job.seq)] = sign > 0
  if job.extra.expires_at <= now then change = change + sign end
end

-- The index may still have members of jobs that have started. Removes them, and returns whether it found any.
local function remove_stale_members()
  local has_found = false
  for _, member in ipairs(storage.first_members('x', CHECKED_MEMBERS)) do
    local job = records.get_stored(storage.last_number(member))
    if pending.members[member] == nil and not (job and is_waiting(job)) then
      pending.members[member], has_found = false, true
    end
  end
  return has_found
end

function expiry.expired_count()
  if not stored_count then
    stored_count = redis.call('ZLEXCOUNT', storage.index_key, '[x', struct.pack('>c2d', '(x', now + 1))
    if stored_count > 0 and remove_stale_members() then stored_count = 0 end
  end
  return stored_count + change
end

function expiry.yields_id(holder, policy)
  -- It must pass its wait on.
  if policy == 'replace' and holder.extra.replaced_seq then return false end
  return holder.extra.expires_at <= now and is_waiting(holder) and holder.token == 0 and not holder.extra.successor
end

-- The new job inherits the waiters, as a replacement does.
function expiry.hand_over_id(holder, job)
  features.watching.notify(holder)
  features.watching.inherit(job, holder)
  records.set_extra(job, 'is_awaited', holder.extra.is_awaited)
  records.set_extra(holder, 'is_awaited', nil)
  holder.id, require('lib.partition').state.is_touched = '', true
end

table.insert(pending.writers, function()
  stored_count, change = nil, 0
end)

return expiry
