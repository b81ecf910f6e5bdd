-- Extends leases.
-- Arguments: lease ms, grace ms, then the tokens. Result: { the tokens that have ended, those that are revoked }.
return respond(function()
  local tokens, lost, revoked = { unpack(args, 3) }, {}, {}
  prefetch_leases(tokens)
  for _, token in ipairs(tokens) do
    local job, ends_at, _, worker = get_lease(token)
    if job then
      member_changes[expiry_member(ends_at, token)] = false
      put_lease(token, job.seq, now + args[1], now + args[2], worker)
      if job.state ~= RUNNING then revoked[#revoked + 1] = token end
    else
      lost[#lost + 1] = token
    end
  end
  return { lost, revoked }
end, true)
