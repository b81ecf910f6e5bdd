-- Cancels waiting and retrying jobs, as far as one step reaches.
-- Arguments: 1 to include delayed jobs, the tenant (in the full script) or 0 for all, the first seq, the last seq or 0 for
-- the end of the log.
-- Result: { the number of cancelled jobs, the seq to continue from or 0, the last seq }.
local includes_delayed, tenant, first, last = args[1] == 1, args[2], args[3], args[4]

local function matches(job) return job.seq <= last and (tenant == 0 or (extra_of(job).tenant or '') == tenant) end

return respond(function()
  local states, count = { WAITING, RETRYING, includes_delayed and DELAYED or nil }, 0
  if last == 0 then last = state.cursor end
  if tenant == 0 then state.purged_token = state.token end
  if IS_FULL and tenant ~= 0 and not tenancy.start_purge(tenant, states) then return { 0, 0, last } end
  local from = scan(states, first, false, function(seq)
    if seq > last then return true end
    if not matches(find_stored(seq)) then return false end
    local job = get_job(seq)
    if IS_FULL and includes_delayed and successors.matches(job, matches) then count = count + 1 end
    finish(job, CANCELLED)
    count = count + 1
  end)
  return { count, from <= last and from or 0, last }
end)
