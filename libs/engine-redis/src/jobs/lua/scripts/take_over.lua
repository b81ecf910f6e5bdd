-- Ends the leases of a worker that has lost its connections. It may be alive and unaware, so a lease of a job with a key
-- lasts until the worker has given it up by itself. A renewal in the meantime restores that lease.
-- Arguments: worker, its score in `workers`, then the result of the previous step.
-- Result: the time and the number of the last page of this step, or an empty list after the last step.
local lease_pages = require('lib.lease_pages')
local leases = require('lib.leases')
local request = require('lib.request')
local spans = require('lib.spans')
local storage = require('lib.storage')

local args = request.args
local now = storage.now

local worker, score = args[1], args[2]
local STEP_PAGES = 64

return request.respond(function()
  if tonumber(redis.call('ZSCORE', storage.workers_key, worker)) ~= score then return {} end
  local members, shortened =
    storage.first_members('e', STEP_PAGES, args[3] and lease_pages.expiry_member(args[3], args[4])), {}
  for _, member in ipairs(members) do
    local page = storage.last_number(member)
    for token = page * lease_pages.PAGE, (page + 1) * lease_pages.PAGE - 1 do
      local seq = lease_pages.leased_seq(token)
      local terms = lease_pages.lease_terms[token]
      if seq and terms[lease_pages.WORKER] == worker then
        if terms[lease_pages.KEYED_UNTIL] > now and spans.view_job(seq).key ~= '' then
          shortened[terms] = shortened[terms]
            or { terms[lease_pages.KEYED_UNTIL], terms[lease_pages.KEYED_UNTIL], worker }
          lease_pages.put_leases(token, 1, seq, shortened[terms])
        else
          leases.expire_lease(token)
        end
      end
    end
  end
  local last = members[STEP_PAGES]
  return last and { (struct.unpack('>d', last, 2)), storage.last_number(last) } or {}
end)
