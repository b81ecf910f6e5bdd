-- Reads the log in steps.
local storage = require('lib.storage')
local stream = require('stream')

-- Calls `visit` with the entries from one seq to another, until the limits of a step are reached. Returns the last seq
-- that it has covered.
local function read_entries(from, to, visit)
  local count, bytes, page = 0, 0, 8
  while count < storage.STEP_JOBS and bytes < storage.STEP_BYTES do
    local entries =
      redis.call('XRANGE', storage.log_key, storage.text(from), storage.text(to), 'COUNT', storage.text(page))
    for _, entry in ipairs(entries) do
      local seq = stream.seq_of(entry[1])
      visit(seq, entry[1], entry[2], stream.time_of(entry[1]))
      from, bytes = seq + 1, bytes + #entry[2][2]
    end
    if #entries < page or from > to then return to end
    count = count + page
    page = math.max(1, math.min(2 * page, 64, math.floor(storage.STEP_BYTES / 8 * count / (bytes + 1))))
  end
  return from - 1
end

return { read_entries = read_entries }
