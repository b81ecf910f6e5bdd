-- A retention of their own for failed jobs.
-- `ext`: failed (ms and count), refile_after (failed jobs after this member are still in the other list).
-- `index`: F turn seq, like f.
local extension = require('features.extension')
local pending = require('lib.pending')
local records = require('lib.records')
local retention = require('lib.retention')
local spans = require('lib.spans')
local states = require('lib.states')
local steps = require('lib.steps')
local storage = require('lib.storage')

local ext = extension.counters
local now = storage.now
local state = require('lib.partition').state

-- Enough for the default retention.
local IMMEDIATE_REFILE_STEPS = 11

local failed_retention = {}

local function failed_member(job) return struct.pack('>c1dd', 'F', job.turn, job.seq) end

function failed_retention.retain_failed(job)
  pending.members[failed_member(job)] = true
  state.forget_at =
    math.min(state.forget_at, state.counts[states.FAILED] > ext.failed[2] and now or job.since + ext.failed[1])
end

function failed_retention.unlist(job)
  if job.state == states.FAILED then pending.members[failed_member(job)] = false end
end

function failed_retention.forget_failed()
  state.forget_at =
    math.min(state.forget_at, retention.forget_from('F', ext.failed[1], state.counts[states.FAILED] - ext.failed[2]))
end

function failed_retention.configure(keep_ms, keep_count)
  local before = ext.failed or {}
  if before[1] == keep_ms and before[2] == keep_count then return end
  local has_other_uses = state.extension ~= nil
  extension.use()
  if not (before[1] and keep_ms) then ext.refile_after = keep_ms and 'f' or 'F' end
  ext.failed, state.forget_at = keep_ms and { keep_ms, keep_count }, now
  if has_other_uses then return end
  -- After this request, nothing would show that the extension has no other use.
  for _ = 1, IMMEDIATE_REFILE_STEPS do
    if ext.refile_after then failed_retention.refile() end
  end
  if not ext.refile_after then extension.make_dormant() end
end

-- Moves failed jobs to the list that the retention requires, as many as one step allows.
function failed_retention.refile()
  local members = state.counts[states.FAILED] > 0
      and storage.first_members(string.sub(ext.refile_after, 1, 1), storage.STEP_JOBS, ext.refile_after)
    or {}
  for _, member in ipairs(members) do
    local job = records.get_stored(storage.last_number(member))
    if job.state == states.FAILED then
      pending.members[member], pending.members[ext.failed and failed_member(job) or spans.finished_member(job)] =
        false, true
    end
  end
  ext.refile_after, state.forget_at = members[storage.STEP_JOBS], now
  steps.commit()
end

return failed_retention
