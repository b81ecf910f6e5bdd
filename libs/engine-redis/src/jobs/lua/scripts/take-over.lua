-- Ends the leases of a worker that has lost its connections. It may be alive and unaware, so a lease of a job with a key
-- lasts until the worker has given it up by itself. A renewal in the meantime restores that lease.
-- Arguments: worker, its score in `workers`, then the result of the previous step.
-- Result: the time and the number of the last page of this step, or an empty list after the last step.
local worker, score = args[1], args[2]
local STEP_PAGES = 64

return respond(function()
  if tonumber(redis.call('ZSCORE', workers_key, worker)) ~= score then return {} end
  local members, shortened = first_members('e', STEP_PAGES, args[3] and expiry_member(args[3], args[4])), {}
  for _, member in ipairs(members) do
    local page = last_number(member)
    for token = page * PAGE, (page + 1) * PAGE - 1 do
      local seq = leased_seq(token)
      local terms = lease_terms[token]
      if seq and terms[WORKER] == worker then
        if terms[KEYED_UNTIL] > now and view_job(seq).key ~= '' then
          shortened[terms] = shortened[terms] or { terms[KEYED_UNTIL], terms[KEYED_UNTIL], worker }
          put_leases(token, 1, seq, shortened[terms])
        else
          expire_lease(token)
        end
      end
    end
  end
  local last = members[STEP_PAGES]
  return last and { (unpack_from('>d', last, 2)), last_number(last) } or {}
end)
