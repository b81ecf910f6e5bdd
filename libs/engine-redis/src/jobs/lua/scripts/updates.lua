-- Reads the updates after a cursor, and keeps their recording on.
-- Arguments: an unused epoch, then optionally the epoch and the count of a cursor.
-- Result: { the epoch and the count of the new cursor, 1 if there is a gap, the updates as MessagePack strings }.
local features = require('lib.features')
local request = require('lib.request')
local limits = require('limits')

local args = request.args
local ext = require('features.extension').counters

local new_epoch, epoch, after = args[1], args[2], args[3]

return request.respond(function()
  local kept = features.watching.keep_recording(new_epoch)
  if not epoch then return { ext.update_epoch, ext.update_count, 0, {} } end
  local oldest = ext.update_count - kept
  local has_gap = epoch ~= ext.update_epoch or after < oldest or after > ext.update_count
  if has_gap then after = oldest end
  local found = after < ext.update_count and features.watching.read_updates(after - oldest, limits.PAGE_SIZE) or {}
  return { ext.update_epoch, after + #found, has_gap and 1 or 0, found }
end)
