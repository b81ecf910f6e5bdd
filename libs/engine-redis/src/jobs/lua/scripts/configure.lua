-- Takes the partition for the store if nobody has it, and optionally sets the retention of finished jobs.
-- Arguments: none; or 1 to keep payloads, the age in ms and the count, and optionally those of failed jobs. Result: 1.
-- `ext`: keeps_payloads, which is false instead of absent once it has been set, because jobs may still have theirs.
local features = require('lib.features')
local request = require('lib.request')

local now = require('lib.storage').now
local state = require('lib.partition').state

local keeps_payloads, keep_ms, keep_count, failed_ms, failed_count = unpack(request.args)

return request.respond(function()
  if not keep_ms then return 1 end
  if state.keep_ms ~= keep_ms or state.keep_count ~= keep_count then
    state.keep_ms, state.keep_count, state.forget_at = keep_ms, keep_count, now
  end
  features.failed_retention.configure(failed_ms, failed_count)
  if keeps_payloads == 1 or features.extension.counters.keeps_payloads then
    features.extension.use()
    state.extension.keeps_payloads = keeps_payloads == 1
  end
  return 1
end, true)
