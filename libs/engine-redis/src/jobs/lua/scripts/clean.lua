-- Removes the finished jobs of one state, as far as one step reaches.
-- Arguments: the state, their least age in ms, the first seq, the time of the first step or 0.
-- Result: { the number of removed jobs, the seq to continue from or 0, the time of the first step }.
return respond(function()
  local count, time = 0, args[4] > 0 and args[4] or now
  local from = scan({ args[1] }, args[3], false, function(seq)
    local job = find_stored(seq)
    if job.since + args[2] > time then return false end
    count = count + size_of(job)
    drop(job)
  end)
  return { count, from, time }
end)
