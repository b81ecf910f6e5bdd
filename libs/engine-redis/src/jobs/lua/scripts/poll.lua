-- Registers the workers of a process, and finds out what they have to do.
-- Arguments: for how many ms they count as members, then the workers.
-- Result: { the ms until `wake_at`, the kinds with ready jobs, 1 if that list is incomplete, 1 if the log has entries
-- that no job needs, and while there are leases, each worker with its score }.
return respond(function()
  for _, worker in ipairs(redis.call('ZRANGEBYSCORE', workers_key, '-inf', text(now - args[1]), 'LIMIT', '0', '100')) do
    field_changes['w' .. worker] = false
    write('ZREM', workers_key, worker)
  end
  local members, kinds = {}, select(2, lane_heads('r'))
  if IS_FULL then tenancy.add_lanes(kinds) end
  for at = 2, #args do members[2 * at - 3], members[2 * at - 2] = text(now + args[1]), args[at] end
  write_all('ZADD', workers_key, members)
  for at, lane in ipairs(kinds) do kinds[at] = sub(lane, 4) end
  local counts = state.counts
  local needed = counts[DELAYED] + counts[WAITING] + counts[RUNNING] + counts[RETRYING] + counts[FAILED]
  if IS_FULL then needed = needed + ext.internal_jobs end
  local workers = first_members('e', 1)[1] and redis.call('ZRANGE', workers_key, '0', '-1', 'WITHSCORES') or {}
  for at = 2, #workers, 2 do workers[at] = tonumber(workers[at]) end
  local has_unused = redis.call('XLEN', log_key) > needed
  return { wake_in_ms(), kinds, #kinds >= STEP_JOBS and 1 or 0, has_unused and 1 or 0, workers }
end)
