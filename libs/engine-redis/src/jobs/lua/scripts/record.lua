-- Reads the record of a job that still has one.
-- Arguments: seq. Result: its entry, or 0.
local records = require('lib.records')
local request = require('lib.request')
local spans = require('lib.spans')
local storage = require('lib.storage')

local args = request.args

return request.respond(function()
  local job, seq = spans.find_stored(args[1]), storage.text(args[1])
  return job and records.needs_record(job) and redis.call('XRANGE', storage.log_key, seq, seq)[1] or 0
end)
