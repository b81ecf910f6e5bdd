-- Reads one tenant, or a page of them.
-- Arguments: a name; or the previous name and a limit.
-- Result: { the tenants, 1 if there are more }. A tenant is 0 if it is unknown, or { name, the counts of the unfinished
-- states, 1 if paused, concurrency, weight, the count and the ms of its rate, the end of its hold }. The last five are
-- decimal strings, or '' if absent.
local tenants = require('features.tenants')
local reading = require('lib.reading')
local request = require('lib.request')
local states = require('lib.states')

local args = request.args

local function as_decimal(value) return value and string.format('%.17g', value) or '' end

local function describe_tenant(name)
  local tenant = tenants.decode(name)
  if tenant[tenants.IS_KNOWN] == 0 then return 0 end
  local settings = tenant[tenants.SETTINGS] or {}
  local rate = settings.rate or {}
  return {
    name,
    { unpack(tenant, states.DELAYED, states.RETRYING) },
    settings.is_paused and 1 or 0,
    as_decimal(settings.concurrency),
    as_decimal(settings.weight),
    as_decimal(rate[1]),
    as_decimal(rate[2]),
    as_decimal(settings.held_until),
  }
end

return request.respond(function()
  local found, has_more = { args[1] }, 0
  if args[2] then
    found, has_more = reading.list_names('T', args[1], args[2])
  end
  for at, name in ipairs(found) do
    found[at] = describe_tenant(name)
  end
  return { found, has_more }
end)
