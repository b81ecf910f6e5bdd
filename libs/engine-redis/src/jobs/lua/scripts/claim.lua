-- Leases ready jobs, with the same effect as after a separate request for its settlements.
-- Arguments: the arguments of settle.lua in MessagePack or '', worker, claim number, lease ms, grace ms, count, bytes,
-- jobs per key, 1 to ignore keys, 1 to take internal jobs, then the kinds.
-- Result: { the batches of `find_batches`, the jobs and spans }. Each of those is its first token, its size, its ids,
-- kind and history, and either its first offset in a batch or its entries (0 for a deleted one). The history is 0, or
-- { starts, attempt, crashes, 1 if restarted, failures or 0, checkpoint or 0, the due time of an internal job or '' }.
local idle_workers = require('lib.idle_workers')
local pending = require('lib.pending')
local request = require('lib.request')
local states = require('lib.states')
local steps = require('lib.steps')
local storage = require('lib.storage')

local args = request.args
local state = require('lib.partition').state

local settlements, worker, number, has_kinds = args[1], args[2], args[3], args[11] ~= nil

-- Tenants and sets update the index only in a commit.
local function has_tenants_or_internal_jobs()
  return state.extension and state.extension.named_jobs + state.extension.internal_jobs > 0
end

local function has_changed_ready_jobs()
  for member in pairs(pending.members) do
    if string.sub(member, 1, 1) == 'r' then return true end
  end
  return false
end

-- The claim reads the stored index, so it shares the step of the settlements only if they leave its part unchanged.
local function settle()
  local had_features = has_tenants_or_internal_jobs()
  require('lib.settling').settle(cmsgpack.unpack(settlements))
  local affects_claim = had_features or has_tenants_or_internal_jobs() or has_changed_ready_jobs()
  steps.forget_excess()
  if not affects_claim and not steps.can_advance() then return end
  steps.commit()
  steps.forget_finished()
end

local function claim()
  -- Either the worker has given this claim up, which was delayed in the network, or a cluster client has resent it after
  -- a disconnect. The error makes the worker give back the leases of the first attempt, even if no job is ready now.
  local latest = storage.get_field('w' .. worker)
  if latest and struct.unpack('>d', latest) >= number then error(redis.error_reply('TRYAGAIN the claim was undone')) end
  local may_be_ready = state.counts[states.WAITING] > 0 or has_tenants_or_internal_jobs()
  local result = may_be_ready and require('lib.claiming').claim()
  if result then return result end
  if has_kinds then idle_workers.add(worker) end
  return { {}, {} }
end

return request.respond(claim, false, settlements ~= '' and settle)
