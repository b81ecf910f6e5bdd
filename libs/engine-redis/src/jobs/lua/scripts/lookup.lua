-- Finds tracked jobs.
-- Arguments: for each job its id, and 1 to include its record.
-- Result: for each id the job with its result, or 0. It covers only the first ids if results or records are large.
local reading = require('lib.reading')
local shared_calls = require('lib.shared_calls')
local spans = require('lib.spans')

return shared_calls.respond(2, function(id, with_record)
  local seq = spans.seq_with_id(id)
  local job = seq and spans.view_job(seq)
  if not job then return 0 end
  local bytes = #(reading.result_of(job) or '') + (with_record == 1 and job.bytes or 0)
  return reading.describe(job, true, with_record == 1, true), bytes
end)
