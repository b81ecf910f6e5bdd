-- Removes a worker. Its leases stay until they end.
-- Arguments: worker. Result: 1.
return respond(function()
  field_changes['w' .. args[1]] = false
  write('ZREM', workers_key, args[1])
  return 1
end, true)
