-- Cancels waiting and retrying jobs, as far as one step reaches.
-- Arguments: 1 to include delayed jobs, the first seq, the last seq or 0 for the end of the log.
-- Result: { the number of cancelled jobs, the seq to continue from or 0, the last seq }.
return respond(function()
  local states, last, count = { WAITING, RETRYING, args[1] == 1 and DELAYED or nil }, args[3], 0
  state.purged_token = state.token
  if last == 0 then last = state.cursor end
  local from = scan(states, args[2], false, function(seq)
    if seq > last then return true end
    finish(get_job(seq), CANCELLED)
    count = count + 1
  end)
  return { count, from <= last and from or 0, last }
end)
