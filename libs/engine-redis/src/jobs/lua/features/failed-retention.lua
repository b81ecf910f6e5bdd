-- A retention of their own for failed jobs.
-- `ext`: failed (ms and count), refile_after (failed jobs after this member are still in the other list).
-- `index`: F turn seq, like f.

local function failed_member(job) return pack('>c1dd', 'F', job.turn, job.seq) end

function keeping.retain_failed(job)
  member_changes[failed_member(job)] = true
  state.forget_at = min(state.forget_at, state.counts[FAILED] > ext.failed[2] and now or job.since + ext.failed[1])
end

function keeping.unlist(job)
  if job.state == FAILED and state.extension then member_changes[failed_member(job)] = false end
end

function keeping.forget_failed()
  state.forget_at = min(state.forget_at, forget_from('F', ext.failed[1], state.counts[FAILED] - ext.failed[2]))
end

function keeping.configure(keep_ms, keep_count)
  local before = ext.failed or {}
  if before[1] == keep_ms and before[2] == keep_count then return end
  features.use()
  if not (before[1] and keep_ms) then ext.refile_after = keep_ms and 'f' or 'F' end
  ext.failed, state.forget_at = keep_ms and { keep_ms, keep_count }, now
end

-- Moves failed jobs to the list that the retention requires, as many as one step allows.
function keeping.refile()
  local members = state.counts[FAILED] > 0 and first_members(sub(ext.refile_after, 1, 1), STEP_JOBS, ext.refile_after) or {}
  for _, member in ipairs(members) do
    local job = get_stored(last_number(member))
    if job.state == FAILED then
      member_changes[member], member_changes[ext.failed and failed_member(job) or finished_member(job)] = false, true
    end
  end
  ext.refile_after, state.forget_at = members[STEP_JOBS], now
  commit()
end
