/**
 * The Lua functions that end leases.
 *
 * The ready list holds what can be claimed, in turn: the name of a key's queue, or `r` and a range of jobs without a
 * key. A key that has unfinished jobs is in exactly one place: the ready list, a claim, or the delayed set. A claim maps
 * the `seq` of each of its jobs to the name of its queue, or to `''`.
 *
 * A job that has failed or lost a lease has a record: `[attempt, deaths, dueMs, failures, firstMs]`.
 */
export const SETTLING_LUA = `
local RANGE, RANGE_BYTES = string.byte('r'), 17
local front, back, returned, delayed, finished = {}, {}, {}, {}, {}
local has_retries = redis.call('EXISTS', retries_key) == 1
local is_announced = false

local function range_item(seq, count) return 'r' .. pack('<dd', seq, count) end

local function delay(item, due_ms)
  local count = #delayed
  delayed[count + 1], delayed[count + 2] = text(due_ms), item
end

-- A key is available again when the last lease of its run has ended.
local function end_lease(queue, name)
  queue.leased, queue.is_changed = queue.leased - 1, true
  if queue.leased > 0 or is_empty(queue) then return end
  if queue.due_ms then delay(name, queue.due_ms)
  elseif queue.is_returned then front[#front + 1] = name
  else back[#back + 1] = name
  end
  queue.due_ms, queue.is_returned = nil, nil
end

local function finish(seq, name)
  finished[#finished + 1] = seq
  if name == '' or finish_single(name) then return end
  local queue = queue_of(name)
  remove_job(queue, seq)
  end_lease(queue, name)
end

local function give_back(seq, name, due_ms)
  local is_delayed = due_ms and due_ms > now
  if name == '' then
    if is_delayed then delay(range_item(seq, 1), due_ms) else returned[#returned + 1] = seq end
    return
  end
  local queue = queue_of(name)
  if is_delayed and unpack_from('<d', queue.head) == seq then queue.due_ms = due_ms end
  queue.is_returned = true
  end_lease(queue, name)
end

local function save_retry(seq, record)
  has_retries = true
  set_fields(retries_key, { text(seq), cjson.encode(record) })
end

local function decode_retry(stored)
  local record = cjson.decode(stored)
  return type(record[1]) == 'number' and type(record[2]) == 'number' and type(record[3]) == 'number' and record
end
local function retry_of(seq, stored) return decoded(retries_key, text(seq), decode_retry, stored) end

local function count_death(seq)
  local record = retry_of(seq, redis.call('HGET', retries_key, text(seq)) or '[1,0,0]')
  record[2] = record[2] + 1
  save_retry(seq, record)
end

-- Returns the jobs of a claim and the names of their queues. It runs for each job, so it leaves the seqs unchecked.
local function decode_claim(token, stored)
  local jobs, names, count, type = decoded(claims_key, token, cmsgpack.unpack, stored), {}, 0, type
  if type(jobs) ~= 'table' then corrupt(claims_key, token) end
  for _, name in pairs(jobs) do
    if name ~= '' then
      if type(name) ~= 'string' then corrupt(claims_key, token) end
      count, names[count + 1] = count + 1, name
    end
  end
  return jobs, names
end

-- Returns the jobs of a claim with their queues loaded, or nil if it has ended.
local function load_claim(token)
  local stored = redis.call('HGET', claims_key, token)
  if not stored then return nil end
  local jobs, names = decode_claim(token, stored)
  load_queues(names)
  return jobs
end

local function delete_claim(token)
  delete_fields(claims_key, { token })
  remove_members(expiries_key, { token })
end

local function return_claim(token, is_death)
  for seq, name in pairs(load_claim(token) or {}) do
    if type(seq) ~= 'number' then corrupt(claims_key, token) end
    if is_death then count_death(seq) end
    give_back(seq, name)
  end
  delete_claim(token)
end

-- Writes the collected changes to the ready list. Returned jobs go first, and keys that had their turn go last.
local function requeue()
  local added = #front + #back + #returned
  is_announced = is_announced or #delayed > 0 or (added > 0 and state.ready == 0)
  state.ready = state.ready + added
  table.sort(returned)
  local items, length = {}, 0
  for at = #front, 1, -1 do items[#items + 1] = front[at] end
  for at = #returned, 1, -1 do
    length = length + 1
    if returned[at - 1] ~= returned[at] - 1 then items[#items + 1], length = range_item(returned[at], length), 0 end
  end
  push_front(ready_key, items)
  push_back(ready_key, back)
  add_members(delayed_key, delayed)
  if has_retries then delete_fields(retries_key, texts(finished)) end
  count_all_open(finished, -1)
  front, back, returned, delayed, finished = {}, {}, {}, {}, {}
end

local function save_all()
  requeue()
  save_queues()
  save_state()
  if is_announced then redis.call('PUBLISH', ready_key, '') end
end
`;
