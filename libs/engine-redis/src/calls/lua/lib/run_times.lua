-- Estimates from a call's latest runs whether a waiting request can still finish. `dispatch.reply` records the runs.
-- The router's `runs` counts the recent ones, and `ran_at` is the time of the last. Both may be nil.
local limits = require('limits')
local state = require('lib.state')

local MARGIN_MAX = 200

local run_times = {}
local sorted_samples, median, high

local function update_quantiles()
  local samples = state.router.samples
  if samples == sorted_samples then return end
  local sorted = {}
  -- A first run often loads something. From two samples on, neither quantile is the slowest one.
  for at = 1, #samples < 16 and 0 or #samples / 8 do
    sorted[at] = struct.unpack('>d', samples, 8 * at - 7)
  end
  table.sort(sorted)
  sorted_samples = samples
  median = sorted[math.floor((#sorted - 1) * 0.5) + 1] or 0
  high = sorted[math.floor((#sorted - 1) * 0.9) + 1] or 0
end

-- Covers the way to the responder and back, and the router's tick.
local function margin(timeout) return math.min(MARGIN_MAX, timeout / 10) end

-- The time that a request must have left to be started after a wait.
local function needed(timeout)
  update_quantiles()
  -- The slow runs may belong to callers with longer timeouts, so they count for at most half of this one.
  return math.max(median, math.min(high, timeout / 2)) + margin(timeout)
end

-- No request needs more, whatever its timeout.
function run_times.needed_at_most() return needed(math.huge) end

function run_times.is_too_late(deadline, timeout) return deadline - state.now < needed(timeout) end

-- Call it before a request joins an empty queue. The runs before a quiet time say little about those after it.
function run_times.backlog_started()
  if state.now - (state.router.ran_at or 0) > limits.RECENT_RUNS_MS then state.router.runs = nil end
end

-- Whether a new request can finish after `ahead` others have started in `slots` slots. It demands a second margin, so
-- that a steady overload is rejected here and not at the end of the wait.
function run_times.admits(timeout, ahead, slots)
  update_quantiles()
  local wait = (state.router.runs or 0) < limits.RECENT_RUNS_MIN and 0 or ahead / slots * median
  return wait + needed(timeout) + margin(timeout) <= timeout
end

return run_times
