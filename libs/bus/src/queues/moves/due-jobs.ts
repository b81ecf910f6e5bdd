import type { BusContext } from '../../core/context.js';
import type { Delivery, PartitionRange } from '../../core/engine.js';
import { HEADER, headerNumber } from '../../core/messages/headers.js';
import { readHistory } from '../../engine-kit/read-history.js';
import { forwarderSubscription } from '../log-store/delays/delay-log.js';

/** Longer than the copy of a delay log takes. The job store orders the jobs that it receives before their time. */
export const DUE_SOON_MS = 60_000;

type Dependencies = Pick<BusContext, 'engine' | 'clock'>;
type JobFilter = (job: Delivery) => boolean;

export function dueAtMsOf({ headers }: Delivery): number {
  return headerNumber(headers, HEADER.notBefore) ?? 0;
}

/**
 * The unfinished jobs of a delay log that are due or soon will be, the earliest first. It finds none while the log's group
 * has a member: that is a worker that has copied them already, or a forwarder that would send them a second time.
 */
export async function readDueJobs(deps: Dependencies, log: string, signal?: AbortSignal): Promise<Delivery[]> {
  const ranges = await unfinishedRanges(deps, log);
  const { group } = forwarderSubscription(log).mode;
  if (ranges.length === 0 || (await deps.engine.capabilities.members.count(log, group)) !== 0) return [];
  const untilMs = deps.clock.nowMs() + DUE_SOON_MS;
  return await readRanges(deps, log, ranges, (job) => dueAtMsOf(job) <= untilMs, signal);
}

/** The unfinished jobs of a delay log that `isWanted` accepts, the earliest first. */
export async function readUnfinished(deps: Dependencies, log: string, isWanted: JobFilter): Promise<Delivery[]> {
  return await readRanges(deps, log, await unfinishedRanges(deps, log), isWanted);
}

async function unfinishedRanges({ engine }: Dependencies, log: string): Promise<readonly PartitionRange[]> {
  return (await engine.capabilities.jobs?.moves.unfinished?.(log, forwarderSubscription(log).mode.group)) ?? [];
}

async function readRanges(
  deps: Dependencies,
  log: string,
  ranges: readonly PartitionRange[],
  isWanted: JobFilter,
  signal?: AbortSignal,
): Promise<Delivery[]> {
  const readPartition = async (partition: number): Promise<Delivery[]> => {
    const own = ranges.filter((range) => range.partition === partition);
    const mode = { partition, since: { offset: own[0]!.start }, until: { offset: own.at(-1)!.end } };
    const found: Delivery[] = [];
    for await (const job of readHistory(deps, log, mode, signal)) {
      if (isWanted(job) && own.some((range) => contains(range, job))) found.push(job);
    }
    return found;
  };
  const found = await Promise.all([...new Set(ranges.map(({ partition }) => partition))].map(readPartition));
  if (signal?.aborted === true) return [];
  return found.flat().toSorted((a, b) => dueAtMsOf(a) - dueAtMsOf(b) || a.timestampMs - b.timestampMs);
}

function contains({ start, end }: PartitionRange, { offset }: Delivery): boolean {
  return offset >= start && offset < end;
}
