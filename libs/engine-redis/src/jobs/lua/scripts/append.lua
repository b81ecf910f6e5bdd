-- The part of the append that indexes its entries.
-- KEYS[4] and KEYS[5] are its sender and ids, ARGV[1] is its batch, and ARGV[3] the number of its messages.

-- The append calls this for each entry.
local note_entry = read_job

-- The append calls this last, with the seq before its entries. It returns the notification. The entries are stored by
-- then, so an error must not fail the script: the next request indexes them, and reports it.
local function index_appended(before)
  local is_done, message = pcall(function()
    if not load_state() then return '' end
    advance()
    if state.cursor == before then
      if last_seq - before == tonumber(ARGV[3]) then keep_batch(before + 1, last_seq, ARGV[1]) end
      add_new_jobs(last_seq)
      commit()
    end
    catch_up()
    -- Idle workers respond to any other notification with a request, which continues the work.
    if state.cursor < last_seq then return '' end
    return take_wake_message() or '!' .. cmsgpack.pack({ wake_in_ms() })
  end)
  return is_done and message or ''
end

-- The append uses the store's time.
local function now_ms() return now end
