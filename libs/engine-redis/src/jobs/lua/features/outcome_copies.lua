-- Like outcomes.lua, for jobs that few senders wait for. It copies a dropped job, and so needs no timer and allows spans.
-- `extra`: copies_outcome. The hash `jobs:outcomes:<second>` has the jobs that were dropped in that second, and expires.
-- Its fields are: j seq, a job or span as a MessagePack map; i id, the name of that field.
local records = require('lib.records')
local spans = require('lib.spans')
local storage = require('lib.storage')

local AWAITED_MS = require('lib.transitions').AWAITED_MS
local now = storage.now

local outcome_copies = {}

local new_fields = {}

local function key_at(time) return string.sub(storage.state_key, 1, -6) .. 'outcomes:' .. math.floor(time / 1000) end

function outcome_copies.keep(job)
  if job.id == '' or job.replaced_by or job.since + AWAITED_MS <= now then return end
  local field, size = struct.pack('>c1d', 'j', job.seq), #new_fields + 2
  job.large_result = job.extra.has_large_result and storage.get_field(records.result_field(job))
  new_fields[size - 1], new_fields[size] = field, cmsgpack.pack(job)
  for _, id in ipairs(job.extra.ids or { job.id }) do
    new_fields[size + 1], new_fields[size + 2], size = 'i' .. id, field, size + 2
  end
end

local function job_in(copy, id)
  for at, each in ipairs(copy.extra.ids or {}) do
    if each == id then return spans.slice(copy, at, at) end
  end
  copy.extra.result, copy.extra.has_large_result, copy.extra.output = copy.large_result or copy.extra.result, nil, nil
  return copy
end

-- Returns the latest such job with an id, without its output. It must not be changed.
function outcome_copies.find(id)
  for time = now, now - AWAITED_MS, -1000 do
    local field = redis.call('HGET', key_at(time), 'i' .. id)
    if field then return job_in(cmsgpack.unpack(redis.call('HGET', key_at(time), field)), id) end
  end
end

table.insert(require('lib.pending').writers, function()
  if not new_fields[1] then return end
  storage.write_all('HSET', key_at(now), new_fields)
  storage.write('PEXPIRE', key_at(now), storage.text(AWAITED_MS))
  new_fields = {}
end)

return outcome_copies
