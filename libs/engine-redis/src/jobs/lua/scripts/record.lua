-- Reads the records of jobs that still have one.
-- Arguments: the seq of each job. Result: for each its entry, or 0. It covers only the first jobs if records are large.
local records = require('lib.records')
local shared_calls = require('lib.shared_calls')
local spans = require('lib.spans')
local storage = require('lib.storage')

return shared_calls.respond(1, function(seq)
  local job, id = spans.view_job(seq), storage.text(seq)
  if not job or not records.needs_record(job) then return 0 end
  return redis.call('XRANGE', storage.log_key, id, id)[1] or 0, job.bytes
end)
