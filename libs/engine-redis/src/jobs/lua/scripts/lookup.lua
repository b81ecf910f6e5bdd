-- Finds a tracked job.
-- Arguments: id, 1 to include its record. Result: the job with its result, or 0.
return respond(function()
  local seq = seq_with_id(args[1])
  return seq and describe(view_job(seq), true, args[2] == 1) or 0
end)
