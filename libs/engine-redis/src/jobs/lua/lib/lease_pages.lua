-- The stored form of leases. A page holds those of consecutive tokens, as a MessagePack list of groups. A group starts
-- with the terms of its leases, which pairs of a position in the page and a seq follow. The terms are when the leases
-- end, until when a disconnected worker may run their jobs, and the worker's pub/sub channel.
local events = require('lib.events')
local pending = require('lib.pending')
local storage = require('lib.storage')

local state = require('lib.partition').state

local PAGE = 64
local ENDS_AT, GRACE_UNTIL, WORKER = 1, 2, 3

-- By token, for the pages that were read.
local lease_seqs, lease_terms = {}, {}
-- By page: when its first lease ends according to the index, or NEVER.
local page_ends, changed_pages = {}, {}
-- Those pages have no leases outside this range.
local lowest_token, highest_token = storage.NEVER, 0

local function page_field(page) return struct.pack('>c1d', 'l', page) end

local function expiry_member(ends_at, page) return struct.pack('>c1dd', 'e', ends_at, page) end

local function include_tokens(from, to)
  if from < lowest_token then lowest_token = from end
  if to > highest_token then highest_token = to end
end

local function load_page(page)
  local stored, ends_at = storage.get_field(page_field(page)), storage.NEVER
  local groups = stored and cmsgpack.unpack(stored)
  for index = 1, groups and #groups or 0 do
    local group = groups[index]
    for at = WORKER + 1, #group, 2 do
      local token = page * PAGE + group[at]
      lease_seqs[token], lease_terms[token] = group[at + 1], group
    end
    include_tokens(page * PAGE + group[WORKER + 1], page * PAGE + group[#group - 1])
    ends_at = math.min(ends_at, group[ENDS_AT])
  end
  page_ends[page] = ends_at
end

-- Returns the seq of a lease's job, or nil if the lease has ended.
local function leased_seq(token)
  local page = (token - token % PAGE) / PAGE
  if not page_ends[page] then load_page(page) end
  return lease_seqs[token]
end

local function worker_of(token) return leased_seq(token) and lease_terms[token][WORKER] end

-- Sets the leases of `count` consecutive tokens and seqs, or ends them if `seq` is nil.
local function put_leases(token, count, seq, terms)
  include_tokens(token, token + count - 1)
  for skipped = 0, count - 1 do
    local each = token + skipped
    if skipped == 0 or each % PAGE == 0 then
      local page = (each - each % PAGE) / PAGE
      -- A page after that of the last token has no leases yet.
      if not page_ends[page] and page * PAGE > state.token then page_ends[page] = storage.NEVER end
      if not page_ends[page] then load_page(page) end
      changed_pages[page] = true
    end
    lease_seqs[each], lease_terms[each] = seq and seq + skipped, terms
  end
end

-- Makes a lease last at least until a time.
local function extend(token, ends_at)
  local seq = leased_seq(token)
  local terms = lease_terms[token]
  if terms[ENDS_AT] < ends_at then put_leases(token, 1, seq, { ends_at, terms[GRACE_UNTIL], terms[WORKER] }) end
end

local function write_page(page)
  local groups, size, ends_at, first = {}, 0, storage.NEVER, page * PAGE
  local group, group_terms
  for position = math.max(0, lowest_token - first), math.min(PAGE - 1, highest_token - first) do
    local terms = lease_terms[first + position]
    if terms then
      if terms ~= group_terms then
        group, group_terms, size = { terms[ENDS_AT], terms[GRACE_UNTIL], terms[WORKER], nil, nil }, terms, WORKER
        groups[#groups + 1], ends_at = group, math.min(ends_at, terms[ENDS_AT])
      end
      group[size + 1], group[size + 2], size = position, lease_seqs[first + position], size + 2
    end
  end
  pending.fields[page_field(page)] = #groups > 0 and cmsgpack.pack(groups)
  if ends_at == page_ends[page] then return end
  if page_ends[page] < storage.NEVER then pending.members[expiry_member(page_ends[page], page)] = false end
  if ends_at < storage.NEVER then pending.members[expiry_member(ends_at, page)] = true end
  page_ends[page] = ends_at
  events.wake_at(ends_at)
end

local function write_leases()
  for page in pairs(changed_pages) do
    write_page(page)
    changed_pages[page] = nil
  end
end

table.insert(pending.writers, write_leases)

return {
  PAGE = PAGE,
  ENDS_AT = ENDS_AT,
  GRACE_UNTIL = GRACE_UNTIL,
  WORKER = WORKER,
  lease_seqs = lease_seqs,
  lease_terms = lease_terms,
  expiry_member = expiry_member,
  leased_seq = leased_seq,
  worker_of = worker_of,
  put_leases = put_leases,
  extend = extend,
}
