-- Turns the partition into a plain one, unless its records no longer tell the whole state.
-- Arguments: 1 to only check. Result: 1 if that is possible, else 0.
local is_possible
local reply = respond(function()
  is_possible = not state.is_touched
  return is_possible and 1 or 0
end, true)
if is_possible and args[1] ~= 1 then
  write('SET', state_key, DISOWNED)
  write('UNLINK', lock_key, records_key, index_key, workers_key)
  write('SREM', groups_key, workers_group())
  if redis.call('EXISTS', log_key) == 1 then write('XGROUP', 'DESTROY', log_key, workers_group()) end
  write('PUBLISH', log_key, '')
  flush()
end
return reply
