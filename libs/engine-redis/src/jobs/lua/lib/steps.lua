-- Commits a step, and runs the steps that surround a request. Their modules are loaded only when they have work.
local events = require('lib.events')
local features = require('lib.features')
local partition = require('lib.partition')
local pending = require('lib.pending')
local states = require('lib.states')
local storage = require('lib.storage')

local now = storage.now
local state = partition.state

-- Writes all that this step has changed. Afterwards the index can be read again.
local function commit()
  -- A writer may load a module that adds another.
  local at = 1
  while pending.writers[at] do
    pending.writers[at]()
    at = at + 1
  end
  partition.write_state()
  storage.write_changes()
  if pending.freed_entries[1] then
    storage.write_all('XDEL', storage.log_key, pending.freed_entries)
    pending.freed_entries = {}
  end
  events.write_events()
  storage.flush()
end

-- By how many jobs the list of finished ones exceeds its limit.
local function count_excess()
  local counts, keeps_failed = state.counts, state.dormant or state.extension and state.extension.failed
  return counts[states.COMPLETED]
    + counts[states.CANCELLED]
    + (keeps_failed and 0 or counts[states.FAILED])
    - state.keep_count
end

-- Drops the finished jobs beyond the retention. Call it after a commit.
local function forget_finished()
  local ext, excess = state.extension, count_excess()
  if ext and ext.refile_after then return features.failed_retention.refile() end
  if excess <= 0 and state.forget_at > now then return end
  state.forget_at = require('lib.retention').forget_from('f', state.keep_ms, excess)
  if state.counts[states.FAILED] > 0 and (state.dormant or ext and ext.failed) then
    features.failed_retention.forget_failed()
  end
  commit()
end

-- Call it before a commit, which `forget_finished` then seldom has to follow with another one.
local function forget_excess()
  local excess = count_excess()
  if excess <= 0 or state.extension and state.extension.refile_after then return end
  require('lib.retention').forget_unchanged(excess)
end

-- Whether `advance` has anything to do.
local function can_advance()
  local ext = state.extension
  if ext and (ext.refile_after or (ext.paced_at or 0) > now) then return true end
  return state.wake_at <= now or state.forget_at <= now or count_excess() > 0
end

local function advance()
  if not can_advance() then return end
  if state.extension and (state.extension.paced_at or 0) > now then features.clock_steps.stepped_back() end
  if state.wake_at <= now then require('lib.advancing').run_due() end
  forget_finished()
end

-- Indexes entries that were appended without the store, as many as one step allows. Returns whether that was all.
local function catch_up()
  if state.cursor >= partition.last_seq then return true end
  require('lib.indexing').index_entries(state.cursor + 1, partition.last_seq)
  commit()
  return state.cursor == partition.last_seq
end

return {
  commit = commit,
  forget_finished = forget_finished,
  forget_excess = forget_excess,
  can_advance = can_advance,
  advance = advance,
  catch_up = catch_up,
}
