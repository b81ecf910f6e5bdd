-- Lists jobs, as far as one step reaches.
-- Arguments: `id`, `oldest` or `newest`; the states, one byte each; the kind, tenant and set, each 0 for all; the start of
-- the ids; 1 to include stack traces; the limit; where to continue. That is the previous id ('' at first) for the order
-- `id`, and otherwise the first seq.
-- Result: { the jobs, where to continue or 0 }.
local constants = require('constants')
local reading = require('lib.reading')
local request = require('lib.request')
local spans = require('lib.spans')
local storage = require('lib.storage')

local args = request.args

local order, state_bytes, kind, tenant, set, prefix, with_stacks, limit, from = unpack(args)
local job_states, is_wanted, found = { string.byte(state_bytes, 1, -1) }, {}, {}
for _, job_state in ipairs(job_states) do
  is_wanted[job_state] = true
end

-- Returns true when the list is full.
local function collect(seq)
  local job = spans.find_stored(seq)
  if is_wanted[job.state] and reading.is_in_scope(job, kind, tenant, set) then
    found[#found + 1] = reading.describe(spans.view_job(seq), false, false, with_stacks == 1)
  end
  return #found == limit
end

local function scan_ids()
  local count = #job_states == 7 and kind == 0 and tenant == 0 and set == 0 and math.min(limit, storage.STEP_JOBS)
    or storage.STEP_JOBS
  local first, after =
    from == '' and '[n' .. prefix or '(n' .. from, prefix == '' and constants.INTERNAL_PREFIX or prefix .. '\255'
  local ids = redis.call('ZRANGEBYLEX', storage.index_key, first, '(n' .. after, 'LIMIT', '0', storage.text(count))
  for at = 1, #ids do
    ids[at] = string.sub(ids[at], 2)
  end
  for _, id in ipairs(ids) do
    if collect(spans.seq_with_id(id)) then return id end
  end
  return #ids == count and ids[count] or 0
end

return request.respond(function()
  return { found, order == 'id' and scan_ids() or reading.scan(job_states, from, order == 'newest', collect) }
end)
