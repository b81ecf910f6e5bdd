-- Extends leases.
-- Arguments: lease ms, keyed lease ms, then the tokens. Result: { the tokens that have ended, those that are revoked }.
return respond(function()
  local lost, revoked, terms = {}, {}, {}
  for at = 3, #args do
    local token = args[at]
    local seq = leased_seq(token)
    if seq then
      local worker = lease_terms[token][WORKER]
      if terms[WORKER] ~= worker then terms = { now + args[1], now + args[2], worker } end
      put_leases(token, 1, seq, terms)
      if find_stored(seq).state >= COMPLETED then revoked[#revoked + 1] = token end
    else
      lost[#lost + 1] = token
    end
  end
  return { lost, revoked }
end, true)
