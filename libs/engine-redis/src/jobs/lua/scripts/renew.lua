-- Extends leases, and revives expired ones.
-- Arguments: lease ms, grace ms, then the tokens. Result: { the tokens that have ended, those that are revoked }.
local lease_pages = require('lib.lease_pages')
local request = require('lib.request')
local spans = require('lib.spans')
local states = require('lib.states')

local args = request.args
local now = require('lib.storage').now

return request.respond(function()
  local lost, revoked, terms = {}, {}, {}
  for at = 3, #args do
    local token = args[at]
    local seq = lease_pages.leased_seq(token) or require('lib.late_leases').resume(token)
    if seq then
      local ends_at, worker = lease_pages.lease_terms[token][lease_pages.ENDS_AT], lease_pages.worker_of(token)
      if terms[lease_pages.WORKER] ~= worker then terms = { now + args[1], now + args[2], worker } end
      lease_pages.put_leases(token, 1, seq, terms)
      lease_pages.extend(token, ends_at)
      if spans.find_stored(seq).state >= states.COMPLETED then revoked[#revoked + 1] = token end
    else
      lost[#lost + 1] = token
    end
  end
  return { lost, revoked }
end, true)
