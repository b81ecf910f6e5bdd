import { HEADER } from '@trunkline/bus/engine';
import { FIXED_FIELDS } from '../delivery.js';
import { MEMORY_INFO } from '../memory-info.js';
import { senderScript, workerScript } from '../script.js';
import { appendBody } from '../scripts.js';

/** Copies of requests and replies stay for about a minute, so one process has at most about 12 MiB of them. */
export const COPY_BYTES_PER_SECOND = 128 * 1024;

/** No copies are written while Redis uses more than this share of `maxmemory`. */
const USED_SHARE_MAX = 0.75;

/** Like `APPEND`, but drops the batch if memory is scarce. Without the right to run INFO, it cannot tell. */
export const APPEND_COPIES = senderScript(
  appendBody({
    beforeWriting: `${MEMORY_INFO}
local limit, used = memory_info()
if limit > 0 and used > limit * ${USED_SHARE_MAX} then return 0 end`,
  }),
);

/**
 * Deletes some of the copies at the start of a partition. It stops at any other message, and at the position of a group.
 * Keys: log. Returns how many were deleted.
 */
export const DROP_COPIES = workerScript(`
local function is_copy(fields)
  for at = ${FIXED_FIELDS + 1}, #fields, 2 do
    if fields[at] == '${HEADER.recorded}' then return true end
  end
end
local acknowledged, last = math.huge, nil
for _, group in ipairs(groups_of(KEYS[1])) do acknowledged = math.min(acknowledged, group.seq) end
for _, entry in ipairs(redis.call('XRANGE', KEYS[1], '-', '+', 'COUNT', '32')) do
  if seq_of(entry[1]) > acknowledged or not is_copy(entry[2]) then break end
  last = seq_of(entry[1])
end
return last and redis.call('XTRIM', KEYS[1], 'MINID', text(last + 1) .. '-0') or 0`);
