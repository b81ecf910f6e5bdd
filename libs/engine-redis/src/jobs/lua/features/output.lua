-- Checkpoints and output.
-- `extra`: checkpoint_bytes; output, with its `count`, its `bytes`, its `largest` item, and the `token` of the latest
-- lease that has emitted and the count `before` that.
-- `records`: p seq, a checkpoint. The list `jobs:output:<seq>` has a job's items, each after its attempt in 4 bytes. It is
-- a key of its own, because Redis can then delete it in the background.

local function checkpoint_field(job) return pack('>c1d', 'p', job.seq) end

local function output_key(job) return sub(state_key, 1, -6) .. 'output:' .. text(job.seq) end

function job_output.checkpoint_of(job) return extra_of(job).checkpoint_bytes and get_field(checkpoint_field(job)) end

function job_output.set_checkpoint(job, checkpoint)
  if not checkpoint and not extra_of(job).checkpoint_bytes then return end
  features.use()
  field_changes[checkpoint_field(job)] = checkpoint or false
  set_extra(job, 'checkpoint_bytes', checkpoint and #checkpoint)
end

function job_output.remove(job)
  job_output.set_checkpoint(job, nil)
  if extra_of(job).output then write('UNLINK', output_key(job)) end
end

function job_output.count_of(job) return extra_of(job).output and job.extra.output.count or 0 end

-- Appends the items that the job's lease has not stored yet. Returns false if they would exceed a limit.
function job_output.append(job, index, items)
  local output = extra_of(job).output or { count = 0, bytes = 0, largest = 1 }
  local before = output.token == job.token and output.before or output.count
  local added, bytes, largest = {}, output.bytes, output.largest
  for at = max(1, output.count - before - index + 1), #items do
    added[#added + 1], bytes, largest = pack('>I4', job.starts) .. items[at], bytes + #items[at], max(largest, #items[at])
  end
  if #added == 0 then return true end
  if largest > MAX_ITEM_BYTES or bytes > MAX_OUTPUT_BYTES or output.count + #added > MAX_OUTPUT_ITEMS then return false end
  features.use()
  -- The key may be left from before Redis lost the partition's state.
  if output.count == 0 then write('UNLINK', output_key(job)) end
  write_all('RPUSH', output_key(job), added)
  output = { count = output.count + #added, bytes = bytes, largest = largest, token = job.token, before = before }
  set_extra(job, 'output', output)
  watching.notify(job)
  return true
end

-- Returns the items from an index on that fit into one report, and their size.
function job_output.read(job, from)
  local items, bytes, to = {}, 0, min(job_output.count_of(job), from + PAGE_SIZE)
  while from < to and bytes < MAX_REPORT_BYTES do
    local last = min(to, from + math.ceil(MAX_REPORT_BYTES / job.extra.output.largest))
    for _, item in ipairs(redis.call('LRANGE', output_key(job), text(from), text(last - 1))) do
      if bytes < MAX_REPORT_BYTES then items[#items + 1], bytes = item, bytes + #item - 4 end
    end
    from = last
  end
  return items, bytes
end
