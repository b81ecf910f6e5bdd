import type { Delivery } from '@trunkline/bus/engine';
import type { RedisContext } from './context.js';
import { readRecord } from './delivery.js';
import { ValueReader } from './message-pack.js';
import { script } from './script.js';

const MAX_ENTRIES = 250;
/** Redis loads this many entries at a time, before the script knows their size. */
const PAGE_ENTRIES = 32;
/** An estimate of the heap that each name and value of an entry takes in this process, besides its bytes. */
const FIELD_OVERHEAD_BYTES = 128;

/**
 * Like `XRANGE`, which cannot limit the size of its reply. Keys: log. Arguments: the first id, the last id, and the size
 * at which to stop. Returns 1 if the range has no further entry, and the entries, as MessagePack.
 */
const READ_ENTRIES = script(
  `
local from, left, found = ARGV[1], tonumber(ARGV[3]), {}
while true do
  local page = redis.call('XRANGE', KEYS[1], from, ARGV[2], 'COUNT', '${PAGE_ENTRIES}')
  for _, entry in ipairs(page) do
    if left <= 0 or #found == ${MAX_ENTRIES} then return cmsgpack.pack(0, found) end
    found[#found + 1] = entry
    local fields = entry[2]
    for at = 1, #fields do left = left - #fields[at] - ${FIELD_OVERHEAD_BYTES} end
  end
  if #page < ${PAGE_ENTRIES} then return cmsgpack.pack(1, found) end
  from = '(' .. page[#page][1]
end`,
  '',
);

/** Reads the start of a range of ids, until the messages take `maxBytes` in memory. It reads at least one, if there is any. */
export async function readEntries(
  { keys, reads }: RedisContext,
  { channel, partition }: { readonly channel: string; readonly partition: number },
  range: readonly [first: string, last: string],
  maxBytes: number,
): Promise<{ readonly deliveries: readonly Delivery[]; readonly isExhausted: boolean }> {
  const reply = reads.run(
    READ_ENTRIES,
    [keys.partition(channel, partition).log],
    [...range, Math.ceil(maxBytes)],
    true,
  );
  // The sender repeats what a failover discards, so a message that no replica has would be delivered twice.
  const reader = new ValueReader((await reads.replicated(reply)) as Buffer);
  const isExhausted = reader.integer() === 1;
  const names: string[] = [];
  const deliveries = Array.from({ length: reader.count() }, () => readRecord(reader, channel, partition, names));
  return { deliveries, isExhausted };
}
