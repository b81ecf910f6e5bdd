import { readHistory, sharedChannels } from '@trunkline/bus/engine';
import { fromUtf8 } from '@trunkline/kernel';
import { nodeClock } from '@trunkline/platform';
import { isRecord } from '../core/json.js';
import type { Session } from '../core/session.js';

/** Each process repeats its contracts in every few announcements, so the newest ones suffice. */
const ANNOUNCEMENTS_READ = 1_000;

/** The options of a queue's contract that the job store does not know. */
export interface QueueSettings {
  readonly tracked: boolean;
  readonly priorities: boolean;
  readonly partitions: number | undefined;
}

/** What a process has last announced about a queue. Undefined if none has, or the announcements cannot be read. */
export async function announcedQueue(session: Session, name: string): Promise<QueueSettings | undefined> {
  const engine = await session.engine();
  const { listChannels, admin } = engine.capabilities;
  const suffix = sharedChannels().announcements.channel;
  let settings: QueueSettings | undefined;
  try {
    for (const { channel } of (await listChannels?.()) ?? []) {
      if (!channel.endsWith(suffix)) continue;
      for (const { partition, start, end } of (await admin?.offsetRanges?.(channel)) ?? []) {
        const range = {
          partition,
          since: { offset: Math.max(start, end - ANNOUNCEMENTS_READ) },
          until: { offset: end },
        };
        for await (const { value } of readHistory({ engine, clock: nodeClock }, channel, range, session.signal))
          settings = settingsIn(value, name) ?? settings;
      }
    }
  } catch {
    // Announcements are optional, and so is the right to read them.
  }
  return settings;
}

function settingsIn(value: Uint8Array | null, name: string): QueueSettings | undefined {
  let announcement: unknown;
  try {
    announcement = value === null ? undefined : JSON.parse(fromUtf8(value));
  } catch {
    return undefined; // Any process can write to the channel.
  }
  const contracts: unknown = isRecord(announcement) ? announcement['contracts'] : undefined;
  if (!Array.isArray(contracts)) return undefined;
  const settings = contracts.filter(isRecord).find((each) => each['name'] === name && each['kind'] === 'queue')?.[
    'settings'
  ];
  if (!isRecord(settings)) return undefined;
  const { tracked, priorities, partitions } = settings;
  return {
    tracked: tracked === true,
    priorities: priorities === true,
    partitions: typeof partitions === 'number' ? partitions : undefined,
  };
}
