-- Cancels a set and its unfinished members, as far as one step reaches.
-- Arguments: name, the first seq. Result: { the number of cancelled jobs, the seq to continue from or 0, 0 }.
local name, first = args[1], args[2]

local function is_member(job) return extra_of(job).set == name end

return respond(function()
  local count = 0
  job_sets.cancel(name)
  local set = job_sets.find(name)
  if job_sets.unfinished(set) == 0 then return { 0, 0, 0 } end
  local from = scan({ DELAYED, WAITING, RUNNING, RETRYING }, first, false, function(seq)
    if not is_member(find_stored(seq)) then return false end
    local job = get_job(seq)
    count = count + (successors.matches(job, is_member) and 2 or 1)
    finish(job, CANCELLED)
  end)
  return { count, job_sets.unfinished(set) > 0 and from or 0, 0 }
end)
