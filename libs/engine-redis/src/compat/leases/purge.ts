import { LEASED, workerScript } from '../../script.js';
import { KEY_QUEUES_LUA } from './lua/key-queues.js';
import { SETTLING_LUA } from './lua/settling.js';
import { STATE_LUA } from './lua/state.js';

/**
 * Discards the jobs of a partition that no worker holds. Takes the keys of `leasingKeys`, and the group. Returns their
 * number, or -1 while a member owns the partition.
 *
 * With leases, the index is rebuilt from the claims, so running jobs keep their keys closed and can still be retried.
 */
export const PURGE_JOBS = workerScript(`${STATE_LUA}${KEY_QUEUES_LUA}${SETTLING_LUA}
local mode, count = sharing(), unfinished(state_key, stored_position() or 0, first_from(log, 0), last)
if mode == 'new' then -- Creating the group would decide its sharing for the workers.
  redis.call('XTRIM', log, 'MAXLEN', '0')
  return count
end
require_position_commands()
if mode == 'leases' then
  require_reset_commands()
  require_index_commands()
  require_command('HGETALL', claims_key)
end
if mode == 'partitions' then
  if is_owned(unpack(redis.call('HMGET', state_key, 'member', 'untilMs'))) then return -1 end
  restore_groups(log, groups_key, last)
  redis.call('HDEL', state_key, 'progress')
  set_position(log, group, last)
  return count
end
if not load_state() then convert(0) end

local seqs, names, records, claims = {}, {}, {}, redis.call('HGETALL', claims_key)
for at = 2, #claims, 2 do
  for seq, name in pairs((decode_claim(claims[at - 1], claims[at]))) do
    if type(seq) ~= 'number' then corrupt(claims_key, claims[at - 1]) end
    seqs[#seqs + 1], names[seq], records[seq] = seq, name, has_retries and redis.call('HGET', retries_key, text(seq))
  end
end
table.sort(seqs)
-- Everything is read and validated, so nothing below needs to be undone.
restore_groups(log, groups_key, last)
redis.call('UNLINK', state_key, ready_key, queues_key, retries_key, delayed_key)
redis.call('HSET', state_key, 'member', '${LEASED}', 'untilMs', '${Number.MAX_SAFE_INTEGER}')
state.cursor, state.cursorMs, state.open, state.ready, state.skipped = last, time_at(log, last), 0, 0, 0
for _, seq in ipairs(seqs) do
  count_open(seq, 1)
  if records[seq] then redis.call('HSET', retries_key, text(seq), records[seq]) end
  if names[seq] ~= '' then
    local queue = queue_of(names[seq])
    queue.head, queue.leased, queue.is_changed = queue.head .. pack('<d', seq), queue.leased + 1, true
  end
end
save_all()
return max(0, count - #seqs)`);
