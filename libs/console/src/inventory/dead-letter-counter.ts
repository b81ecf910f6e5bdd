import type { Inspector, ServerState } from '@trunkline/bus/engine';
import {
  type DeadLetterLogs,
  DeadLetterMarkers,
  countResolved,
  deadLetterLogs,
  sizeOf,
  tailsOf,
} from '@trunkline/bus/internal';
import { channelFor } from '@trunkline/kernel';
import type { DeadLetterCount } from '../dead-letters/api-types.js';

/** What one call may read. The groups that do not fit are estimated, and counted by later calls. */
const RECORDS_PER_CALL = 10_000;
const BYTES_PER_CALL = 33_554_432;
/** A group with more dead letters and markers is always estimated. */
const RECORDS_PER_GROUP = 2_000;
/** An estimate reads this many of a group's latest markers. */
const MARKERS_PER_ESTIMATE = 20_000;

type Count = DeadLetterCount & Required<Pick<DeadLetterCount, 'open' | 'total'>>;

interface GroupLogs extends DeadLetterLogs {
  /** Changes whenever the count may have. */
  readonly version: string;
}

/**
 * Counts the dead letters of all groups. Offsets alone are not exact: transaction markers take offsets too, and the
 * marker of a redrive can outlive its dead letter. So the logs of a group are read whenever they change.
 */
export class DeadLetterCounter {
  #known = new Map<string, Count>();

  constructor(private readonly inspector: Inspector) {}

  async count(state: ServerState, signal: AbortSignal): Promise<DeadLetterCount[]> {
    const { logs: found, unknown } = deadLetterLogs(state);
    const all = found.map((logs): GroupLogs => ({ ...logs, version: JSON.stringify([logs.letters, logs.markers]) }));
    let budget = RECORDS_PER_CALL;
    const changed = all.filter(({ letters, markers, version }) => {
      const size = sizeOf([letters, ...markers]);
      if (this.#known.has(version) || size > Math.min(budget, RECORDS_PER_GROUP)) return false;
      budget -= size;
      return true;
    });
    let known = this.#known;
    let counts: Count[];
    try {
      known = new Map([...known, ...(await this.#read(changed, signal))]);
      const estimates = await this.#estimates(
        all.filter(({ version }) => !known.has(version)),
        signal,
      );
      counts = all.map(({ version }) => known.get(version) ?? estimates.get(version)!);
    } catch {
      // The console may lack the right to read them. Opening a group reports the error.
      counts = all.map((logs) => known.get(logs.version) ?? estimate(logs, 0));
    }
    const isFinal = ({ letters, markers, version }: GroupLogs): boolean =>
      known.has(version) || sizeOf([letters, ...markers]) > RECORDS_PER_GROUP;
    this.#known = new Map(all.flatMap((logs, at) => (isFinal(logs) ? [[logs.version, counts[at]!]] : [])));
    counts.sort((a, b) => b.open - a.open || a.group.localeCompare(b.group));
    return [...counts.filter(({ total }) => total > 0), ...unknown.map((group) => ({ group, isEstimate: false }))];
  }

  async #read(groups: readonly GroupLogs[], signal: AbortSignal): Promise<Map<string, Count>> {
    const found = groups.map((logs) => {
      return { logs, markers: new DeadLetterMarkers(), letters: [] as { offset: number; timestampMs: number }[] };
    });
    const byLetters = new Map(found.map((each) => [channelFor(each.logs.group, 'dead'), each]));
    const byMarkers = new Map(found.map((each) => [channelFor(each.logs.group, 'redriven'), each]));
    const ranges = groups.flatMap(({ letters, markers }) => [letters, ...markers]);
    let bytes = 0;
    for await (const record of this.inspector.read(ranges, signal)) {
      const { channel, offset, timestampMs, value } = record;
      byLetters.get(channel)?.letters.push({ offset, timestampMs });
      byMarkers.get(channel)?.markers.add(record);
      bytes += value?.byteLength ?? 0;
      if (bytes > BYTES_PER_CALL) return await this.#estimates(groups, signal);
    }
    return new Map(
      found.map(({ logs: { group, version }, markers, letters }) => {
        const open = letters.filter((letter) => markers.outcomeOf(letter) === undefined);
        const newestAtMs = open.at(-1)?.timestampMs;
        return [version, { group, open: open.length, total: letters.length, isEstimate: false, newestAtMs }];
      }),
    );
  }

  async #estimates(groups: readonly GroupLogs[], signal: AbortSignal): Promise<Map<string, Count>> {
    // The last offset may be a transaction marker.
    const tails = groups.flatMap(({ letters }) => tailsOf([letters], 2));
    const newest = new Map<string, number>();
    for await (const { channel, timestampMs } of this.inspector.read(tails, signal)) newest.set(channel, timestampMs);
    const counts = new Map<string, Count>();
    for (const logs of groups) {
      const newestAtMs = newest.get(channelFor(logs.group, 'dead'));
      const resolved = await countResolved(this.inspector, logs, signal, MARKERS_PER_ESTIMATE);
      counts.set(logs.version, { ...estimate(logs, resolved), newestAtMs });
    }
    return counts;
  }
}

function estimate({ group, letters }: GroupLogs, resolved: number): Count {
  const total = sizeOf([letters]);
  return { group, open: Math.max(0, total - resolved), total, isEstimate: true };
}
