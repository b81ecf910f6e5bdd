import { readHistory, sharedChannels } from '@trunkline/bus/engine';
import { fromUtf8 } from '@trunkline/kernel';
import { nodeClock } from '@trunkline/platform';
import { type ContractsOption, findContract } from '../contracts/payloads.js';
import { isRecord } from '../core/json.js';
import type { Session } from '../core/session.js';

/** Each process repeats its contracts in every few announcements, so the newest ones suffice. */
const ANNOUNCEMENTS_READ = 1_000;

/** The options of a queue's contract that the job store does not know. */
export interface QueueSettings {
  readonly tracked: boolean;
  readonly priorities: boolean;
  /** The number of priorities, which is 1 without the option. */
  readonly levels: number;
  readonly partitions: number | undefined;
  readonly maxWaiting: number | undefined;
}

/** From `--contracts` if that is given, and otherwise from the announcements. */
export async function queueSettings(
  session: Session,
  name: string,
  options: ContractsOption,
): Promise<QueueSettings | undefined> {
  const contract = await findContract(name, options);
  return contract?.kind === 'queue' ? settingsOf({ ...contract }) : await announcedQueue(session, name);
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
  return isRecord(settings) ? settingsOf(settings) : undefined;
}

function settingsOf(settings: Readonly<Record<string, unknown>>): QueueSettings {
  const number = (name: string): number | undefined =>
    typeof settings[name] === 'number' ? settings[name] : undefined;
  const priorities = settings['priorities'] === true;
  return {
    tracked: settings['tracked'] === true,
    priorities,
    levels: priorities ? (number('priorityLevels') ?? 2) : 1,
    partitions: number('partitions'),
    maxWaiting: number('maxWaiting'),
  };
}
