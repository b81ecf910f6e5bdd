-- Takes the partition for the store if nobody has it, and optionally sets the retention of finished jobs.
-- Arguments: none, or the age in ms and the count, and optionally those of failed jobs. Result: 1.
local features = require('lib.features')
local request = require('lib.request')

local args = request.args
local now = require('lib.storage').now
local state = require('lib.partition').state

return request.respond(function()
  if args[1] and (state.keep_ms ~= args[1] or state.keep_count ~= args[2]) then
    state.keep_ms, state.keep_count, state.forget_at = args[1], args[2], now
  end
  if args[1] then features.failed_retention.configure(args[3], args[4]) end
  return 1
end, true)
