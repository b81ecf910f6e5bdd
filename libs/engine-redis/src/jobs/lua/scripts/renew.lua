-- Extends leases, and revives expired ones.
-- Arguments: lease ms, grace ms, then the tokens.
-- Result: { the tokens that have ended, those that are revoked, those for which another job of their key waits }.
local lease_pages = require('lib.lease_pages')
local ordering = require('lib.ordering')
local request = require('lib.request')
local spans = require('lib.spans')
local states = require('lib.states')

local args = request.args
local now = require('lib.storage').now

-- Whether another job with the same key waits for this leased job. This mirrors `hasSuccessor` in libs/job-store.
local function has_successor(seq, stored)
  if stored.next > 0 then return true end
  -- A cancelled or replaced job is no longer in its key's list, but its lease still blocks the jobs in that list.
  if stored.state >= states.COMPLETED and stored.key ~= '' and ordering.key_list(stored.key).first > 0 then
    return true
  end
  local priorities = ordering.priorities()
  local key = priorities and spans.view_job(seq).key or ''
  return key ~= '' and priorities.has_rival(key)
end

return request.respond(function()
  local lost, revoked, blocking, terms = {}, {}, {}, {}
  for at = 3, #args do
    local token = args[at]
    local seq = lease_pages.leased_seq(token) or require('lib.late_leases').resume(token)
    if seq then
      local ends_at, worker = lease_pages.lease_terms[token][lease_pages.ENDS_AT], lease_pages.worker_of(token)
      if terms[lease_pages.WORKER] ~= worker then terms = { now + args[1], now + args[2], worker } end
      lease_pages.put_leases(token, 1, seq, terms)
      lease_pages.extend(token, ends_at)
      local stored = spans.find_stored(seq)
      if stored.state >= states.COMPLETED then revoked[#revoked + 1] = token end
      if has_successor(seq, stored) then blocking[#blocking + 1] = token end
    else
      lost[#lost + 1] = token
    end
  end
  return { lost, revoked, blocking }
end, true)
