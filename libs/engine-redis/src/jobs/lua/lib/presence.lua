-- Knows the workers that may have leases, and when Redis may have been unavailable.
--
-- A worker's name ends with its lease ms and grace ms. Its leases name its pub/sub channel, which is its name and '~'.
--
-- Workers poll while there are leases. A script cannot tell whether Redis was down, frozen or unreachable, so any long
-- silence between two polls counts as an outage.
--
-- `records`: L, a MessagePack map of
--   workers    by channel, since when it has had no subscriber, or 0
--   seen_at    when a script last used this module
--   outages    the ends of the latest outages, oldest first
local pending = require('lib.pending')
local storage = require('lib.storage')

local now = storage.now

local MAX_SILENCE_MS, POLLS_PER_SILENCE = 3000, 3
-- A queue that is used only now and then has nothing but outages, and its leases must end too.
local MAX_OUTAGES = 3

-- Returns the lease ms and the grace ms of a channel's worker, or nil if the channel's name does not have them.
local function times_of(channel)
  local lease_ms, grace_ms = string.match(channel, ':(%d+):(%d+)~$')
  return tonumber(lease_ms), tonumber(grace_ms)
end

local stored = storage.get_field('L')
local record = stored and cmsgpack.unpack(stored) or { workers = {}, seen_at = now, outages = {} }
local workers, outages = record.workers, record.outages

local silence_ms = MAX_SILENCE_MS
for channel in pairs(workers) do
  silence_ms = math.min(silence_ms, select(2, times_of(channel)))
end
if now - record.seen_at > silence_ms then table.insert(outages, now) end
if #outages > MAX_OUTAGES + 1 then table.remove(outages, 1) end
record.seen_at = math.max(record.seen_at, now)

-- Until when a worker that has been silent since a time may still return from an outage.
local function awaited_until(channel, silent_since)
  local _, grace_ms = times_of(channel)
  if not grace_ms or #outages == 0 or #outages > MAX_OUTAGES and outages[1] > silent_since then return 0 end
  return outages[#outages] + grace_ms
end

local function has_leases() return storage.first_members('e', 1)[1] ~= nil end

local function write_presence()
  local packed = next(workers) ~= nil and cmsgpack.pack(record)
  if packed ~= stored then pending.fields.L = packed end
  stored = packed
end

table.insert(pending.writers, write_presence)

return {
  workers = workers,
  poll_ms = math.ceil(silence_ms / POLLS_PER_SILENCE),
  times_of = times_of,
  awaited_until = awaited_until,
  has_leases = has_leases,
}
