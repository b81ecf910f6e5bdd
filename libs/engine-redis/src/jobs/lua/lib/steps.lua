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
  for _, writer in ipairs(pending.writers) do
    writer()
  end
  partition.write_state()
  storage.write_changes()
  storage.write_all('XDEL', storage.log_key, pending.freed_entries)
  events.write_events()
  storage.flush()
  pending.freed_entries = {}
end

-- Drops the finished jobs beyond the retention.
local function forget_finished()
  local counts, ext = state.counts, state.extension
  if ext and ext.refile_after then return features.failed_retention.refile() end
  local keeps_failed = ext and ext.failed
  local excess = counts[states.COMPLETED]
    + counts[states.CANCELLED]
    + (keeps_failed and 0 or counts[states.FAILED])
    - state.keep_count
  if excess <= 0 and state.forget_at > now then return end
  state.forget_at = require('lib.retention').forget_from('f', state.keep_ms, excess)
  if keeps_failed then features.failed_retention.forget_failed() end
  commit()
end

local function advance()
  if state.extension and (state.extension.paced_at or 0) > now then features.clock_steps.stepped_back() end
  if state.wake_at <= now then require('lib.advancing').run_due() end
  forget_finished()
end

-- Indexes entries that were appended without the store, as many as one step allows.
local function catch_up()
  if state.cursor >= partition.last_seq then return end
  require('lib.indexing').index_entries(state.cursor + 1, partition.last_seq)
  commit()
end

return { commit = commit, forget_finished = forget_finished, advance = advance, catch_up = catch_up }
