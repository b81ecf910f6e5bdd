/** The Lua functions that lease ready jobs. */
export const CLAIMING_LUA = `
local MAX_EXPIRED_CLAIMS, MAX_DUE, MAX_FETCH, MAX_FETCH_GAP = 4, 500, 32, 3

-- The first expired claims, except those that the caller holds. Their renewals or settlements are only late.
local function abandoned_claims(held)
  local is_held, abandoned, limit = {}, {}, text(MAX_EXPIRED_CLAIMS + #held)
  for _, token in ipairs(held) do is_held[token] = true end
  for _, token in ipairs(redis.call('ZRANGEBYSCORE', expiries_key, '-inf', text(now), 'LIMIT', '0', limit)) do
    if not is_held[token] and #abandoned < MAX_EXPIRED_CLAIMS then abandoned[#abandoned + 1] = token end
  end
  return abandoned
end

-- Makes the jobs of these expired claims, and due retries, ready. Returns whether more claims may have expired.
local function recover(expired)
  for _, token in ipairs(expired) do return_claim(token, true) end
  local due = redis.call('ZRANGEBYSCORE', delayed_key, '-inf', text(now), 'LIMIT', '0', text(MAX_DUE))
  for _, item in ipairs(due) do front[#front + 1] = item end
  remove_members(delayed_key, due)
  requeue()
  return #expired == MAX_EXPIRED_CLAIMS
end

local function pop_ready(count)
  local items, names = pop_front(ready_key, count), {}
  for _, item in ipairs(items) do
    if string.byte(item) ~= RANGE then names[#names + 1] = item end
  end
  load_queues(names)
  return items
end

-- Takes jobs off the ready list until the claim has count. Returns their seqs in turn, and the claim.
local function take_ready(count, run_max)
  local seqs, jobs, taken, batch, unused = taken_seqs, taken_jobs, #taken_seqs, math.ceil(count / run_max), {}
  while taken < count and state.ready > 0 do
    local items = pop_ready(min(batch, count - taken))
    if #items == 0 then state.ready = 0 end
    for _, item in ipairs(items) do
      if taken == count then table.insert(unused, 1, item)
      elseif string.byte(item) == RANGE then
        if #item ~= RANGE_BYTES then corrupt(ready_key) end
        local first, length = unpack_from('<dd', item, 2)
        local used = min(length, count - taken)
        for seq = first, first + used - 1 do seqs[taken + seq - first + 1], jobs[seq] = seq, '' end
        if used < length then unused[1] = range_item(first + used, length - used) end
        taken, state.ready = taken + used, state.ready - used
      else
        local queue = queue_of(item)
        queue.leased = fill_head(queue, item, min(run_max, count - taken))
        for at = 1, queue.leased do
          local seq = unpack_from('<d', queue.head, 8 * at - 7)
          seqs[taken + at], jobs[seq] = seq, item
        end
        taken, state.ready = taken + queue.leased, state.ready - 1
      end
    end
    batch = 2 * batch
  end
  push_front(ready_key, unused)
  return seqs, jobs
end

-- Reads the entries that the script has not read yet, lowest first and neighbours together, until max_bytes is
-- reached. An entry that was deleted becomes false.
local function fetch(seqs, max_bytes)
  local wanted, at, bytes = {}, 1, 0
  for _, seq in ipairs(seqs) do
    if not entries[seq] then wanted[#wanted + 1] = seq end
  end
  table.sort(wanted)
  while at <= #wanted and bytes < max_bytes do
    local from = wanted[at]
    repeat
      entries[wanted[at]], at = false, at + 1
    until at > #wanted or wanted[at] - wanted[at - 1] > MAX_FETCH_GAP or wanted[at] - from >= MAX_FETCH
    local found = redis.call('XRANGE', log, text(from), text(wanted[at - 1]))
    local has_gaps = #found <= wanted[at - 1] - from
    for index, entry in ipairs(found) do
      entries[has_gaps and seq_of(entry[1]) or from + index - 1], bytes = entry, bytes + #entry[2][2]
    end
  end
end

-- Returns the claim, the stream entries of its jobs, and their records by their place.
local function claim(count, run_max, max_bytes)
  local seqs, jobs = take_ready(count, run_max)
  local stored = has_retries and #seqs > 0 and redis.call('HMGET', retries_key, unpack(texts(seqs))) or {}
  local leased, records, ended_runs, bytes = {}, {}, {}, 0
  fetch(seqs, max_bytes)
  for at, seq in ipairs(seqs) do
    local name, entry = jobs[seq], entries[seq]
    local due_ms = stored[at] and retry_of(seq, stored[at])[3]
    if entry == false then
      jobs[seq] = nil
      finish(seq, name)
    elseif not entry or bytes >= max_bytes or ended_runs[name] or (due_ms and due_ms > now) then
      jobs[seq], ended_runs[name] = nil, name ~= ''
      give_back(seq, name, due_ms)
    else
      if stored[at] then records[#records + 1] = { #leased, stored[at] } end
      leased[#leased + 1], bytes = entry, bytes + #entry[2][2] + #entry[2][4]
    end
  end
  return jobs, leased, records
end
`;
