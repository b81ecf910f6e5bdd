-- The frame of a script that serves several calls, as `SharedScript` sends them.
local request = require('lib.request')
local storage = require('lib.storage')

-- Calls `handle` with each `width` arguments, and responds with the list of its results. `handle` may also return the
-- size of its result. The list then ends once a step is full, and the caller repeats the remaining calls.
local function respond(width, handle, is_timeless)
  return request.respond(function()
    local args, results, bytes = request.args, {}, 0
    for at = 1, #args / width do
      local result, size = handle(unpack(args, (at - 1) * width + 1, at * width))
      results[at], bytes = result, bytes + (size or 0)
      if bytes >= storage.STEP_BYTES then break end
    end
    return results
  end, is_timeless)
end

return { respond = respond }
