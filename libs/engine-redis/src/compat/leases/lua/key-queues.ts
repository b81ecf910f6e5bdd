/**
 * The Lua functions for the unfinished jobs of each key. A key's queue is a sequence of 8-byte `seq` numbers: a head,
 * numbered pages, and a tail. So a job takes about 10 bytes, and no operation depends on the length of the backlog.
 * `leased` counts the jobs at the start of the head that a member holds.
 *
 * A queue is stored as `leased`, its first and next page number, the length of the head, the head and the tail. The most
 * common one, a single leased job, is stored as only its `seq`. Queues are read and written in batches, once per script.
 */
export const KEY_QUEUES_LUA = `
local PAGE_BYTES, MAX_KEY_BYTES, MANY_KEYS = 256, 40, 16
local QUEUE_FORMAT = '<I4I4I4I4'
local stored_queues, queues, writes, write_count, emptied = {}, {}, {}, 0, {}

local function queue_name(key) return #key <= MAX_KEY_BYTES and 'k' .. key or 'h' .. redis.sha1hex(key) end
local function is_empty(queue) return queue.head == '' and queue.tail == '' and queue.first_page == queue.next_page end

local function load_queues(names)
  local missing, count = {}, 0
  for at = 1, #names do
    local name = names[at]
    if stored_queues[name] == nil then count, missing[count + 1], stored_queues[name] = count + 1, name, false end
  end
  if count == 0 then return end
  local found = redis.call('HMGET', queues_key, unpack(missing))
  for at = 1, count do stored_queues[missing[at]] = found[at] end
end

-- Decodes a queue that was loaded.
local function queue_of(name)
  if queues[name] then return queues[name] end
  local stored, leased, first_page, next_page, head, tail = stored_queues[name], 0, 0, 0, '', ''
  if stored and #stored == 8 then leased, head = 1, stored
  elseif stored then
    local is_valid, tail_at
    is_valid, leased, first_page, next_page, head, tail_at = pcall(unpack_from, QUEUE_FORMAT .. 'c0', stored)
    if not is_valid or #stored % 8 ~= 0 or #head % 8 ~= 0 then corrupt(queues_key, name) end
    tail = sub(stored, tail_at)
  end
  queues[name] = { leased = leased, first_page = first_page, next_page = next_page, head = head, tail = tail, is_changed = false }
  return queues[name]
end

local function write_queue(name, encoded)
  writes[write_count + 1], writes[write_count + 2], write_count = name, encoded, write_count + 2
end

-- Leases a job whose key has no other. Returns false if it has.
local function lease_single(name, seq)
  if stored_queues[name] or queues[name] then return false end
  stored_queues[name] = pack('<d', seq)
  write_queue(name, stored_queues[name])
  return true
end

-- Finishes a leased job whose key has no other. Returns false if it may have.
local function finish_single(name)
  if queues[name] or #(stored_queues[name] or corrupt(queues_key, name)) ~= 8 then return false end
  emptied[#emptied + 1] = name
  return true
end

-- Undoes save_queues from the values that were loaded, which saves reading each key again. The first new_count words of
-- writes are those of lease_single.
local function restore_queues(new_count)
  local function restore(name)
    local stored = stored_queues[name]
    if stored then redis.call('HSET', queues_key, name, stored) else redis.call('HDEL', queues_key, name) end
  end
  for at = 1, new_count, 2 do stored_queues[writes[at]] = false end
  for at = 1, write_count, 2 do restore(writes[at]) end
  for _, name in ipairs(emptied) do restore(name) end
end

local function save_queues()
  local new_count = write_count
  on_failure(function() restore_queues(new_count) end)
  for name, queue in pairs(queues) do
    if not queue.is_changed then
    elseif is_empty(queue) then emptied[#emptied + 1] = name
    else
      local header = pack(QUEUE_FORMAT, queue.leased, queue.first_page, queue.next_page, #queue.head)
      write_queue(name, header .. queue.head .. queue.tail)
    end
  end
  -- Redis searches a small hash linearly for each field. A long value, even if it is deleted again, ends that.
  if write_count >= 2 * MANY_KEYS then
    redis.call('HSET', queues_key, '-', string.rep('-', 65))
    emptied[#emptied + 1] = '-'
  end
  call_with('HSET', queues_key, writes)
  call_with('HDEL', queues_key, emptied)
end

local function append_job(queue, name, seq)
  queue.tail, queue.is_changed = queue.tail .. pack('<d', seq), true
  if #queue.tail < PAGE_BYTES then return end
  set_fields(queues_key, { queue.next_page .. name, queue.tail })
  queue.next_page, queue.tail = queue.next_page + 1, ''
end

-- Moves up to count jobs into the head, and returns how many of them there are.
local function fill_head(queue, name, count)
  while #queue.head < 8 * count and queue.first_page < queue.next_page do
    local field = queue.first_page .. name
    local page = redis.call('HGET', queues_key, field)
    if not page or #page % 8 ~= 0 then corrupt(queues_key, field) end
    queue.head = queue.head .. page
    delete_fields(queues_key, { field })
    queue.first_page = queue.first_page + 1
  end
  if #queue.head < 8 * count then queue.head, queue.tail = queue.head .. queue.tail, '' end
  queue.is_changed = true
  return min(count, #queue.head / 8)
end

local function remove_job(queue, seq)
  local head = queue.head
  for at = 1, #head, 8 do
    if unpack_from('<d', head, at) == seq then
      queue.head = at == 1 and sub(head, 9) or sub(head, 1, at - 1) .. sub(head, at + 8)
      return
    end
  end
end
`;
