-- Reads the record of a job that still has one.
-- Arguments: seq. Result: its entry, or 0.
return respond(function()
  local job, seq = find_stored(args[1]), text(args[1])
  return job and needs_record(job) and redis.call('XRANGE', log_key, seq, seq)[1] or 0
end)
