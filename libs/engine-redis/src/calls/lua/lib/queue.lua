-- The requests that wait for a slot, oldest first, in one line for each destination.
--
-- A destination is 'any', the responder that owns the request's key, or 'nobody' until the key has an owner.
-- A queued request has `line`, `order`, `bytes`, and `child`, its member among the children of a lender.
local limits = require('limits')
local requests = require('lib.requests')
local responders = require('lib.responders')
local state = require('lib.state')
local storage = require('lib.storage')

-- Accounts for the router's own records, so that empty requests are bounded too.
local OVERHEAD_BYTES = 512
-- Resent requests count up from 0, and the others from here.
local FIRST_ORDER = 2 ^ 52

local queue = {}

local function line_of(destination)
  if destination == 'any' then return 'a' end
  return struct.pack('>c0d', 'k', destination == 'nobody' and 0 or destination.serial)
end

local function line_member(request) return struct.pack('>c0dc0', request.line, request.order, request.id) end

local function deadline_member(request)
  return struct.pack('>c0ddc0', 'd', request.deadline, request.timeout, request.id)
end

local function request_in(line, member) return requests.get(string.sub(member, #line + 9)) end

local function children_of(lender) return struct.pack('>c0I4c0', 'c', #lender, lender) end

function queue.length_for(destination) return storage.count_with(line_of(destination)) end

-- 0 if the requests wait for something other than a slot, such as the end of a pause. That is not an overload.
function queue.slots_of(destination)
  if destination == 'nobody' then return 0 end
  local slots = 0
  for _, each in ipairs(destination == 'any' and state.router.responders or { destination }) do
    if responders.is_serving(each) then slots = slots + each.slots end
  end
  return slots
end

function queue.destination_of(request)
  if request.line == 'a' then return 'any' end
  return responders.with('serial', (struct.unpack('>d', request.line, 2))) or 'nobody'
end

-- Returns false if there is no memory for it. With `lender`, the request also waits for that parent's slot.
function queue.add(request, body, destination, is_resent, lender)
  local router, bytes = state.router, OVERHEAD_BYTES + #body
  if router.bytes + bytes > limits.QUEUED_BYTES_MAX or storage.is_full() then return false end
  router.queued, router.bytes = router.queued + 1, router.bytes + bytes
  local number = state.next_number()
  request.state, request.line, request.bytes = 'queued', line_of(destination), bytes
  request.order = is_resent and number or FIRST_ORDER + number
  storage.add_member(line_member(request))
  storage.add_member(deadline_member(request))
  if lender then
    request.child = struct.pack('>c0dc0', children_of(lender), number, request.id)
    storage.add_member(request.child)
  end
  storage.set('b' .. request.id, body)
  requests.save(request)
  return true
end

function queue.body_of(request) return storage.get('b' .. request.id) end

function queue.remove(request)
  local router = state.router
  router.queued, router.bytes = router.queued - 1, router.bytes - request.bytes
  storage.remove_member(line_member(request))
  storage.remove_member(deadline_member(request))
  if request.child then storage.remove_member(request.child) end
  storage.set('b' .. request.id, false)
  request.line, request.order, request.bytes, request.child = nil, nil, nil, nil
end

local function first_in(line)
  local member = storage.members_with(line, '1')[1]
  return member and request_in(line, member)
end

-- The oldest request that this responder may start.
function queue.first_for(responder)
  local shared, own = first_in('a'), first_in(line_of(responder))
  if not shared or own and own.order < shared.order then return own end
  return shared
end

-- Takes the next child that waits for a parent's slot. It stays in its line.
function queue.take_child(lender)
  local child = first_in(children_of(lender))
  if not child then return nil end
  storage.remove_member(child.child)
  child.child = nil
  requests.save(child)
  return child
end

-- Calls `visit` with the id, deadline and timeout of each request whose deadline is not after `time`, or of all.
function queue.each(visit, time)
  for _, member in ipairs(time and storage.members_until('d', time) or storage.members_with('d')) do
    local deadline, timeout = struct.unpack('>dd', member, 2)
    visit(string.sub(member, 18), deadline, timeout)
  end
end

-- Assigns the requests with a key again, after the owners of keys have changed.
function queue.reassign(destination_for)
  for _, member in ipairs(storage.members_with('k')) do
    local request = request_in(string.sub(member, 1, 9), member)
    local line = line_of(destination_for(request))
    if line ~= request.line then
      storage.remove_member(member)
      request.line = line
      storage.add_member(line_member(request))
      requests.save(request)
    end
  end
end

return queue
