-- Changes the settings of a tenant, or replaces the defaults.
-- Arguments: the name or '' for the defaults, concurrency, the count and the ms of the rate, weight, paused, hold ms.
-- Each value is a decimal string, '' to remove the setting, or 0 to keep it.
-- Result: 1, or 0 if too many tenants have settings.
local extension = require('features.extension')
local tenants = require('features.tenants')
local events = require('lib.events')
local request = require('lib.request')
local limits = require('limits')

local args = request.args
local ext = extension.counters
local now = require('lib.storage').now
local state = require('lib.partition').state

local name, concurrency, rate_count, rate_ms, weight, paused, hold_ms = unpack(args)

local function changed(before, value)
  if value == 0 then return before end
  return tonumber(value)
end

local function apply(before)
  local rate, held_until = before.rate, before.held_until
  if rate_count ~= 0 then rate = rate_count ~= '' and { tonumber(rate_count), tonumber(rate_ms) } or nil end
  if hold_ms ~= 0 then held_until = hold_ms ~= '' and math.max(held_until or 0, now + hold_ms) or nil end
  return {
    concurrency = changed(before.concurrency, concurrency),
    rate = rate,
    weight = changed(before.weight, weight),
    is_paused = changed(before.is_paused, paused),
    held_until = held_until and held_until > now and held_until or nil,
  }
end

local function has_new_rate(before, after) return cmsgpack.pack(before.rate or 0) ~= cmsgpack.pack(after.rate or 0) end

-- Setting the same defaults again renews them, and their removal then waits until nobody does.
local function set_defaults()
  local before, defaults = ext.defaults or {}, apply({})
  if before.concurrency == defaults.concurrency and not has_new_rate(before, defaults) then
    if not next(defaults) then return 1 end
    ext.defaults_held_until = now + limits.DEFAULTS_HOLD_MS
    extension.note_wait()
  elseif not next(defaults) and (ext.defaults_held_until or 0) > now then
    ext.defaults_removed = true
    events.wake_at(ext.defaults_held_until)
  else
    extension.use()
    state.is_touched = true
    tenants.replace_defaults(defaults)
    tenants.advance()
    events.wake_at(now)
  end
  return 1
end

return request.respond(function()
  if name == '' then return set_defaults() end
  local tenant = tenants.open(name)
  local settings = apply(tenant[tenants.SETTINGS] or {})
  if next(settings) and not tenant[tenants.SETTINGS] and ext.with_settings >= limits.MAX_TENANT_SETTINGS then
    return 0
  end
  if has_new_rate(tenant[tenants.SETTINGS] or {}, settings) then tenant[tenants.NEXT_AT] = 0 end
  tenant[tenants.SETTINGS], state.is_touched = settings, true
  return 1
end)
