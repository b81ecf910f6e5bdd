import { type Announcement, sharedChannels } from '@trunkline/bus/engine';
import { SILENCE_MS_MAX, parseAnnouncement, silenceLimitMs, tailsOf } from '@trunkline/bus/internal';
import { type ContractsOption, findContract } from '../contracts/payloads.js';
import { inspectorOf } from '../core/inspection.js';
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
  let settings: QueueSettings | undefined;
  for await (const { contracts } of announcements(session, {}, ANNOUNCEMENTS_READ)) {
    const contract = contracts?.find((each) => each.name === name && each.kind === 'queue');
    if (contract !== undefined) settings = settingsOf(contract.settings);
  }
  return settings;
}

/** The number of live processes that announce each schedule, by `<service>.<name>.schedule`. */
export async function announcedSchedules(session: Session): Promise<ReadonlyMap<string, number>> {
  const nowMs = Date.now();
  const latest = new Map<string, Announcement>();
  for await (const each of announcements(session, { sinceMs: nowMs - SILENCE_MS_MAX })) latest.set(each.instance, each);
  const counts = new Map<string, number>();
  for (const { status, sentAtMs, intervalMs, handlers } of latest.values()) {
    if (status === 'closed' || nowMs - sentAtMs > silenceLimitMs(intervalMs)) continue;
    for (const { channel, schedule } of handlers)
      if (schedule !== undefined) counts.set(channel, (counts.get(channel) ?? 0) + 1);
  }
  return counts;
}

/** Yields the newest `limit` announcements of each shared topic prefix, oldest first, and stops at a failed read. */
async function* announcements(
  session: Session,
  times: { readonly sinceMs?: number },
  limit = Infinity,
): AsyncGenerator<Announcement> {
  const engine = await session.engine();
  const { listChannels, admin } = engine.capabilities;
  const inspector = inspectorOf(session, engine);
  const suffix = sharedChannels().announcements.channel;
  try {
    for (const { channel } of await listChannels()) {
      if (!channel.endsWith(suffix)) continue;
      const ranges = (await admin.offsetRanges(channel, times)).map((range) => ({ channel, ...range }));
      for await (const { value } of inspector.read(tailsOf(ranges, limit), session.signal)) yield* parseIfValid(value);
    }
  } catch {
    // Announcements are optional, and so is the right to read them.
  }
}

function parseIfValid(value: Uint8Array | null): readonly Announcement[] {
  try {
    return value === null ? [] : [parseAnnouncement(value)];
  } catch {
    return []; // Any process can write to the channel.
  }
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
