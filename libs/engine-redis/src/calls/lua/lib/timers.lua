-- Everything that the passing of time causes.
local attachment = require('lib.attachment')
local queue = require('lib.queue')
local requests = require('lib.requests')
local run_times = require('lib.run_times')
local state = require('lib.state')
local storage = require('lib.storage')

local function shed(id, deadline, timeout)
  local is_too_late = run_times.is_too_late(deadline, timeout)
  if not is_too_late and deadline > state.now then return end
  local request = requests.get(id)
  if is_too_late and queue.slots_of(queue.destination_of(request)) > 0 then
    requests.refuse(request, 'overloaded')
  elseif deadline <= state.now then
    requests.finish(request)
  end
end

local function tick()
  local router, now = state.router, state.now
  for _, member in ipairs(router.orphans > 0 and storage.members_until('o', now) or {}) do
    local orphan = requests.get(string.sub(member, 10))
    if orphan.lost_at <= now then requests.refuse(orphan, 'lost') end
  end
  for _, responder in ipairs(router.responders) do
    if responder.gone_at and responder.gone_at <= now then attachment.remove(responder) end
  end
  if router.keys_held_until and router.keys_held_until <= now then
    router.keys_held_until = nil
    attachment.responders_changed()
  end
  if router.queued > 0 then queue.each(shed, now + run_times.needed_at_most()) end
end

return { tick = tick }
