-- Lists the leases of a worker, in steps.
-- Arguments: its channel, then the page from the previous step.
-- Result: { the tokens, the time and number of this step's last page or {} after the last step }.
local lease_pages = require('lib.lease_pages')
local request = require('lib.request')
local storage = require('lib.storage')

local STEP_PAGES = 16
local channel, after_time, after_page = unpack(request.args)

return request.respond(function()
  local members =
    storage.first_members('e', STEP_PAGES, after_time and lease_pages.expiry_member(after_time, after_page))
  local tokens = {}
  for _, member in ipairs(members) do
    local first = storage.last_number(member) * lease_pages.PAGE
    for token = first, first + lease_pages.PAGE - 1 do
      if lease_pages.worker_of(token) == channel then table.insert(tokens, token) end
    end
  end
  local last = members[STEP_PAGES]
  return { tokens, last and { (struct.unpack('>d', last, 2)), storage.last_number(last) } or {} }
end, true)
