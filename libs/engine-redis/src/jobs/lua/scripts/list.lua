-- Lists jobs, as far as one step reaches.
-- Arguments: `id`, `oldest` or `newest`; the state, kind, tenant and set, each 0 for all; the start of the ids; the limit;
-- where to continue. That is the previous id ('' at first) for the order `id`, and otherwise the first seq.
-- Result: { the jobs, where to continue or 0 }.
local constants = require('constants')
local reading = require('lib.reading')
local records = require('lib.records')
local request = require('lib.request')
local spans = require('lib.spans')
local storage = require('lib.storage')

local args = request.args

local order, wanted_state, kind, tenant, set, prefix, limit, from = unpack(args)
local found = {}

-- Returns true when the list is full.
local function collect(seq)
  local job = spans.find_stored(seq)
  local extra = records.extra_of(job)
  if
    (wanted_state == 0 or job.state == wanted_state)
    and (kind == 0 or records.kind_of(job) == kind)
    and (tenant == 0 or (extra.tenant or '') == tenant)
    and (set == 0 or (extra.set or '') == set)
  then
    found[#found + 1] = reading.describe(spans.view_job(seq))
  end
  return #found == limit
end

local function scan_ids()
  local count = wanted_state == 0 and kind == 0 and tenant == 0 and set == 0 and math.min(limit, storage.STEP_JOBS)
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
  local job_states = wanted_state > 0 and { wanted_state } or { 1, 2, 3, 4, 5, 6, 7 }
  return { found, order == 'id' and scan_ids() or reading.scan(job_states, from, order == 'newest', collect) }
end)
