-- Counts jobs and workers.
-- Arguments: none. Result: { the count of each state, for how many ms the oldest ready job has been available, the
-- workers, the offset of the first unfinished job, when the next delayed or retrying job is due (0 without delayed
-- jobs) }.
return respond(function()
  local oldest, due_at = now, first_time('t')
  for _, member in ipairs((lane_heads('r'))) do
    local job = get_stored(last_number(member))
    if string.byte(job.lane) > 0 then oldest = min(oldest, job.since) end
  end
  if IS_FULL then oldest = min(oldest, tenancy.oldest_ready()) end
  return {
    state.counts, now - oldest, redis.call('ZCOUNT', workers_key, '(' .. text(now), '+inf'),
    min(lowest_seq({ DELAYED, WAITING, RUNNING, RETRYING }) - 1, state.cursor),
    state.counts[DELAYED] > 0 and due_at < NEVER and due_at or 0,
  }
end)
