-- Applies the retention of finished jobs.
local pending = require('lib.pending')
local records = require('lib.records')
local spans = require('lib.spans')
local storage = require('lib.storage')
local transitions = require('lib.transitions')

local now = storage.now

-- Drops the first jobs of a list of finished ones: `excess` jobs, and those beyond the age limit. Returns when it must
-- run again.
local function forget_from(prefix, keep_ms, excess)
  local dropped, members, at = 0, {}, 1
  while dropped < storage.STEP_JOBS do
    if at > #members then
      members, at = storage.first_members(prefix, 2 * #members + 2, members[#members]), 1
    end
    local job = members[at] and records.get_stored(storage.last_number(members[at]))
    local forget_at = job and job.since + keep_ms or storage.NEVER
    if forget_at > now and excess <= dropped then return math.min(forget_at, storage.NEVER) end
    if forget_at > now and excess - dropped < records.size_of(job) then
      local rest
      job, rest = spans.split(job, excess - dropped)
      members[at] = spans.finished_member(rest)
    else
      at = at + 1
    end
    dropped = dropped + records.size_of(job)
    transitions.drop(job)
  end
  return now
end

-- Drops up to `excess` of the first finished jobs, during a step. It stops where the stored list may be out of date.
local function forget_unchanged(excess)
  local left, members, at = math.min(excess, storage.STEP_JOBS), {}, 1
  while left > 0 do
    if at > #members then
      members, at = storage.first_members('f', math.min(left, 2 * #members + 8), members[#members]), 1
    end
    local seq = members[at] and storage.last_number(members[at])
    if not seq or pending.jobs[seq] then return end
    local job = records.get_stored(seq)
    if left < records.size_of(job) then job = spans.split(job, left) end
    left, at = left - records.size_of(job), at + 1
    transitions.drop(job)
  end
end

return { forget_from = forget_from, forget_unchanged = forget_unchanged }
