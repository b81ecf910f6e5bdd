-- Deletes the entries that no job needs, once they are beyond the replay limits and every other group has read them.
-- Arguments: replay ms, replay messages, the ms after which the log expires if no job needs it.
-- Result: 1 if there is more to delete, else 0.
local STEP_TRIMMED = 100000
local replay_ms, replay_count, retention_ms = unpack(args)

-- The last seq that every other group has read.
local function acknowledged_seq()
  local seq, own = state.cursor, workers_group()
  for _, group in ipairs(groups_of(log_key)) do
    if group.name ~= own then seq = min(seq, group.seq) end
  end
  return seq
end

-- Deletes entries between those that jobs need. Returns the last seq that it has covered.
local function delete_between(from, to)
  return read_entries(from, to, function(seq, id)
    local job = find_stored(seq)
    if not (job and needs_record(job)) then freed_entries[#freed_entries + 1] = id end
  end)
end

return respond(function()
  local first = first_from(log_key, '0')
  if not first then return 0 end
  local acknowledged, needed = acknowledged_seq(), lowest_seq({ 0, DELAYED, WAITING, RUNNING, RETRYING, FAILED })
  if needed == NEVER and acknowledged == last_seq and redis.call('EXISTS', due_key) == 0 then
    if redis.call('PTTL', log_key) < 0 then write('PEXPIRE', log_key, text(retention_ms)) end
  else
    write('PERSIST', log_key)
  end
  local recent = time_of(first) >= now - replay_ms and seq_of(first) or find(log_key, now - replay_ms) or last_seq + 1
  local from = max(state.swept + 1, seq_of(first))
  local to = min(max(recent - 1, last_seq - replay_count), acknowledged, state.freed)
  if from > to then return 0 end
  if needed > from then
    state.swept = min(to, needed - 1, from + STEP_TRIMMED)
    write('XTRIM', log_key, 'MINID', text(state.swept + 1))
  else
    state.swept = delete_between(from, to)
  end
  return state.swept < to and 1 or 0
end)
