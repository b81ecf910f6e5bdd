-- Finds tracked jobs.
-- Arguments: for each job its id, and 1 to include its record.
-- Result: for each id the job with its result, or 0. It covers only the first ids if results or records are large.
local reading = require('lib.reading')
local request = require('lib.request')
local spans = require('lib.spans')
local storage = require('lib.storage')

local args = request.args

return request.respond(function()
  local result, bytes = {}, 0
  for at = 1, #args / 2 do
    local seq, with_record = spans.seq_with_id(args[2 * at - 1]), args[2 * at] == 1
    local job = seq and spans.view_job(seq)
    result[at] = job and reading.describe(job, true, with_record, true) or 0
    if job then bytes = bytes + #(reading.result_of(job) or '') + (with_record and job.bytes or 0) end
    if bytes >= storage.STEP_BYTES then break end
  end
  return result
end)
