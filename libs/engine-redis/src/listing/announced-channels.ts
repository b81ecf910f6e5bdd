import { sharedChannels } from '@trunkline/bus/engine';
import { channelFor } from '@trunkline/kernel';
import type { Connection } from '../connection/connection.js';
import type { Keys } from '../keys.js';
import { script } from '../script.js';

const ANNOUNCEMENTS = sharedChannels().announcements.channel;
const PAGE_ENTRIES = 100;

/**
 * Finds names in announcements, which are too large to transfer for that. Keys: log. Arguments: the last entry that was
 * read. Returns the number of entries read, the last one, and the names of contracts and dead-letter channels.
 */
const ANNOUNCED_NAMES = script(
  `local entries = redis.call('XRANGE', KEYS[1], '(' .. ARGV[1], '+', 'COUNT', '${PAGE_ENTRIES}')
local found, names, last = {}, {}, ARGV[1]
for _, entry in ipairs(entries) do
  local json = entry[2][2]
  last = entry[1]
  for name in string.gmatch(json, '{"name":"([%w._-]+)","kind":"') do found[name] = true end
  for group in string.gmatch(json, '"group":"([%w._-]+)"') do found[group .. '${channelFor('', 'dead')}'] = true end
end
for name in pairs(found) do names[#names + 1] = name end
-- A stream that was deleted numbers its entries from the start again.
if #entries == 0 and #redis.call('XRANGE', KEYS[1], last, last) == 0 then last = '0-0' end
return { #entries, last, names }`,
  '',
);

/** Notices the new channels of processes that announce themselves, but do not write the index. */
export class AnnouncedChannels {
  /** The last entry that was read, by the channel of the announcements. */
  readonly #cursors = new Map<string, string>();

  constructor(
    private readonly connection: Connection,
    private readonly keys: Keys,
  ) {}

  /** Whether an announcement since the last call names a channel that exists and is not in `known`. Never rejects. */
  async hasUnknown(known: ReadonlySet<string>): Promise<boolean> {
    const sources = [...known].filter((name) => name.endsWith(ANNOUNCEMENTS));
    // A failure is harmless, because a running process repeats its announcement.
    const announced = await Promise.all(sources.map((channel) => this.#read(channel).catch(() => [])));
    const unknown = [...new Set([ANNOUNCEMENTS, ...announced.flat()])].filter((name) => !known.has(name));
    const keys = unknown.map((name) => this.keys.config(name));
    // On a sharded Redis, each of these keys has its own hash slot.
    const counts = await Promise.all(keys.map((key) => this.connection.command('exists', [key]).catch(() => 0)));
    return counts.some((count) => count !== 0);
  }

  async #read(channel: string): Promise<readonly string[]> {
    const { log } = this.keys.partition(channel, 0);
    const pages: (readonly string[])[] = [];
    for (;;) {
      const reply = await this.connection.run(ANNOUNCED_NAMES, [log], [this.#cursors.get(channel) ?? '0-0']);
      const [count, last, names] = reply as readonly [number, string, readonly string[]];
      this.#cursors.set(channel, last);
      pages.push(names);
      if (count < PAGE_ENTRIES) return pages.flat();
    }
  }
}
