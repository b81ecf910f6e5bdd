-- Gives back the leases of a claim whose response was lost. If that claim arrives later, it fails.
-- Arguments: worker, claim number. Result: 1.
local worker, number = args[1], args[2]

return respond(function()
  local latest, first, last = unpack_from('>ddd', get_field('w' .. worker) or pack('>ddd', 0, 1, 0))
  if latest > number then return 1 end
  for token = first, latest == number and last or 0 do
    local job = end_lease(token)
    if job then give_back(job, false) end
  end
  field_changes['w' .. worker] = pack('>ddd', number, 1, 0)
  write('ZADD', workers_key, 'NX', text(now), worker)
  return 1
end, true)
