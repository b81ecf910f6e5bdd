-- Takes the partition for the store if nobody has it, and optionally sets the retention of finished jobs.
-- Arguments: none, or the age in ms and the count. Result: 1.
return respond(function()
  if args[1] and (state.keep_ms ~= args[1] or state.keep_count ~= args[2]) then
    state.keep_ms, state.keep_count, state.forget_at = args[1], args[2], now
  end
  return 1
end, true)
