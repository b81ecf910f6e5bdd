import { type Delivery, memoryBytesOf } from '@trunkline/bus/engine';
import type { RedisContext } from './context.js';
import { deliveryOf, readRecord } from './delivery.js';
import { ValueReader } from './message-pack.js';
import { script } from './script.js';

/** The size of a read, unless the process's budget is small. */
const MAX_READ_BYTES = 4_194_304;
/** A partition with little space still reads this share of that size, which bounds the round trips. */
const MIN_READ_SHARE = 0.25;
const MAX_ENTRIES = 250;
const INITIAL_ENTRIES = 16;
/** Redis loads at most this many entries at a time, before the script knows their size. */
const MAX_PAGE_ENTRIES = 32;
/** An estimate of the heap that each name and value of an entry takes in this process, besides its bytes. */
const FIELD_OVERHEAD_BYTES = 128;

/**
 * Like `XRANGE`, which cannot limit the size of its reply. Keys: log. Arguments: the first id, the last id, and the size
 * at which to stop. Returns 1 if the range has no further entry, and the entries, as MessagePack. Lua copies all that it
 * loads, so a page has only as many entries as are likely to fit.
 */
const READ_ENTRIES = script(
  `
local from, left, found, count = ARGV[1], tonumber(ARGV[3]), {}, 1
while true do
  local page, before = redis.call('XRANGE', KEYS[1], from, ARGV[2], 'COUNT', tostring(count)), left
  for _, entry in ipairs(page) do
    found[#found + 1] = entry
    local fields = entry[2]
    for at = 1, #fields do left = left - #fields[at] - ${FIELD_OVERHEAD_BYTES} end
    if left <= 0 or #found == ${MAX_ENTRIES} then return cmsgpack.pack(0, found) end
  end
  if #page < count then return cmsgpack.pack(1, found) end
  from = '(' .. page[#page][1]
  count = math.min(${MAX_PAGE_ENTRIES}, math.ceil(left * #page / (before - left)))
end`,
  '',
);

type IdRange = readonly [first: string, last: string];

interface Entries {
  readonly deliveries: readonly Delivery[];
  /** Whether the range is known to have no further entry. */
  readonly isExhausted: boolean;
}

/**
 * Reads the entries of one partition, in reads of a limited size. A script enforces that size, but costs Redis several
 * times as much as `XRANGE`. A process with a large budget therefore estimates the count from its previous read.
 */
export class EntryReader {
  readonly #log: string;
  #count = INITIAL_ENTRIES;

  /** `readBytes` is the size of a read that the process's budget allows. */
  constructor(
    private readonly context: RedisContext,
    private readonly at: { readonly channel: string; readonly partition: number },
    private readonly readBytes = Infinity,
  ) {
    this.#log = context.keys.partition(at.channel, at.partition).log;
  }

  /** Reads the start of a range: at least one entry, if there is any. `spareBytes` is the space of the partition. */
  read(range: IdRange, spareBytes: number): Promise<Entries> {
    const readBytes = Math.min(MAX_READ_BYTES, this.readBytes);
    const maxBytes = Math.ceil(Math.min(readBytes, Math.max(MIN_READ_SHARE * readBytes, spareBytes)));
    return readBytes < MAX_READ_BYTES ? this.#readBySize(range, maxBytes) : this.#readByCount(range, maxBytes);
  }

  async #readBySize(range: IdRange, maxBytes: number): Promise<Entries> {
    const { channel, partition } = this.at;
    const reply = this.context.reads.run(READ_ENTRIES, [this.#log], [...range, maxBytes], true);
    const reader = new ValueReader((await this.#replicated(reply)) as Buffer);
    const isExhausted = reader.integer() === 1;
    const names: string[] = [];
    const deliveries = Array.from({ length: reader.count() }, () => readRecord(reader, channel, partition, names));
    return { deliveries, isExhausted };
  }

  async #readByCount(range: IdRange, maxBytes: number): Promise<Entries> {
    const { channel, partition } = this.at;
    const count = this.#count;
    const reply = this.context.reads.command('xrange', [this.#log, ...range, 'COUNT', count], true);
    const entries = (await this.#replicated(reply)) as readonly unknown[];
    const deliveries = entries.map((entry) => deliveryOf(channel, partition, entry));
    if (deliveries.length > 0) {
      const averageBytes = deliveries.reduce((sum, each) => sum + memoryBytesOf(each), 0) / deliveries.length;
      this.#count = Math.min(MAX_ENTRIES, 4 * count, Math.ceil(maxBytes / averageBytes));
    }
    return { deliveries, isExhausted: deliveries.length < count };
  }

  /** The sender repeats what a failover discards, so a message that no replica has would be delivered twice. */
  #replicated(reply: Promise<unknown>): Promise<unknown> {
    return this.context.reads.replicated(reply);
  }
}
