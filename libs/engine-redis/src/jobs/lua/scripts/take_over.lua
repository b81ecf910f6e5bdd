-- Reports that a worker has no subscription. It may be alive and unaware, so its leases end only after its grace period, in
-- which it aborts their signals. Its next poll cancels that.
-- Arguments: its channel, then the page from the previous step.
-- Result: { the ms left of the grace period, the time and number of this step's last page or {} after the last step }.
local late_leases = require('lib.late_leases')
local lease_pages = require('lib.lease_pages')
local presence = require('lib.presence')
local request = require('lib.request')
local storage = require('lib.storage')

local now = storage.now

local STEP_PAGES = 16
local channel, after_time, after_page = unpack(request.args)

local function grace_left_ms()
  local _, grace_ms = presence.times_of(channel)
  local since = presence.workers[channel]
  return math.max(since + grace_ms, presence.awaited_until(channel, since)) - now
end

-- Returns false at a lease that the worker has claimed or renewed within its grace period.
local function expire_page(page)
  for token = page * lease_pages.PAGE, (page + 1) * lease_pages.PAGE - 1 do
    if lease_pages.worker_of(token) == channel then
      if lease_pages.lease_terms[token][lease_pages.GRACE_UNTIL] > now then return false end
      late_leases.expire(token)
    end
  end
  return true
end

return request.respond(function()
  if not presence.workers[channel] then return { 0, {} } end
  if presence.workers[channel] == 0 then presence.workers[channel] = now end
  local members =
    storage.first_members('e', STEP_PAGES, after_time and lease_pages.expiry_member(after_time, after_page))
  if presence.has_leases() and grace_left_ms() > 0 then return { grace_left_ms(), {} } end
  for _, member in ipairs(members) do
    if not expire_page(storage.last_number(member)) then return { 0, {} } end
  end
  local last = members[STEP_PAGES]
  if last then return { 0, { (struct.unpack('>d', last, 2)), storage.last_number(last) } } end
  presence.workers[channel] = nil
  return { 0, {} }
end)
