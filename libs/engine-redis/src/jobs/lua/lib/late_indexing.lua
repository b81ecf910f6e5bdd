-- Decides whether an append may leave a plain job to the next request, which indexes the log before anything else. The
-- fixed cost of indexing is then shared by the jobs of a claim, and a sender that awaits each job does not wait for it.
local idle_workers = require('lib.idle_workers')
local states = require('lib.states')
local storage = require('lib.storage')

local UNINDEXED_MAX, CLAIMED_WITHIN_MS = 16, 1000
-- The heads of a state without an extension, and with a dormant one. See partition.lua.
local PLAIN_HEAD, DORMANT_HEAD = '\220\0\16', '\220\0\18'

-- Returns the last seq and whether the append must notify, or nil if the append must index its job.
local function check()
  -- The message that names an idle worker needs the index.
  if idle_workers.first()[1] then return nil end
  local values = redis.call('MGET', storage.state_key, storage.end_key)
  local head, last_seq = values[1] and string.sub(values[1], 1, 3), tonumber(values[2])
  if not last_seq or head ~= PLAIN_HEAD and head ~= DORMANT_HEAD then return nil end
  local _, cursor, counts, _, token = cmsgpack.unpack_limit(values[1], 4, 3)
  -- A job that becomes due meanwhile would get an earlier turn.
  if counts[states.DELAYED] + counts[states.RETRYING] > 0 then return nil end
  local unindexed = last_seq - cursor
  if unindexed < 0 or unindexed >= UNINDEXED_MAX or token <= (storage.now - CLAIMED_WITHIN_MS) * 1000 then return nil end
  -- An earlier entry has notified the workers, whose claim is still to come. Another group may have read it already.
  return last_seq, unindexed == 0 or #redis.call('SMEMBERS', storage.groups_key) > 1
end

return { check = check }
