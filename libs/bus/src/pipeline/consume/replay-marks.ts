import { fromUtf8, utf8 } from '@trunkline/kernel';
import type { BusContext } from '../../core/context.js';
import { errorMessage } from '../../core/errors/thrown-value.js';

/** The time for {@link ReplayMarks} is stored in the channel that also holds groups' pauses, under `<group>/replay`. */
const REPLAY_SUFFIX = '/replay';
/** The number of groups whose marks are remembered. The oldest is dropped first. */
const GROUPS_MAX = 10_000;

/**
 * The replay mark of each group: the time before which the group had finished every event when its positions were reset.
 * See {@link writeReplayMark}.
 */
export class ReplayMarks {
  readonly #byGroup = new Map<string, { readonly markMs: number; readonly movedAtMs: number }>();

  /** Returns a group's mark, or 0 if the group was never moved. */
  of(group: string): number {
    return this.#byGroup.get(group)?.markMs ?? 0;
  }

  /** Returns the time of a group's latest move, or 0 if the group was never moved. */
  movedAtMs(group: string): number {
    return this.#byGroup.get(group)?.movedAtMs ?? 0;
  }

  /** Remembers a record of the channel of pauses if it is a replay mark, and returns whether it is one. */
  receive(key: string, value: Uint8Array | null, timestampMs: number): boolean {
    if (!key.endsWith(REPLAY_SUFFIX)) return false;
    const group = key.slice(0, -REPLAY_SUFFIX.length);
    const markMs = value === null ? NaN : Number(fromUtf8(value));
    // If a group's positions are reset again during a replay, it reports an earlier time as finished than at the first
    // reset. The later time is kept, because the group has handled every event before that time at least once.
    const movedAtMs = Math.max(timestampMs, this.movedAtMs(group));
    if (Number.isFinite(markMs)) this.#byGroup.set(group, { markMs: Math.max(markMs, this.of(group)), movedAtMs });
    const [oldest = group] = this.#byGroup.keys();
    if (this.#byGroup.size > GROUPS_MAX) this.#byGroup.delete(oldest);
    return true;
  }
}

/**
 * Records, before a group's positions are moved, the time before which the group has finished every event. In the
 * replay, its subscribers skip such events if their kind no longer has a handler, instead of waiting for one. The mark
 * stays true if the move fails. Never rejects, because without a mark those events merely become dead letters.
 */
export async function writeReplayMark(
  { engine, clock, shared, logger }: Pick<BusContext, 'engine' | 'clock' | 'shared' | 'logger'>,
  topic: string,
  group: string,
): Promise<void> {
  const { oldestUnfinished, hasChannel } = engine.capabilities;
  const { channel } = shared.pauses;
  try {
    if (!(await hasChannel(channel))) return;
    const nowMs = clock.nowMs();
    const markMs = Math.min(nowMs, (await oldestUnfinished(topic, group)) ?? nowMs);
    await engine.publish([{ channel, key: utf8(group + REPLAY_SUFFIX), value: utf8(`${markMs}`), headers: new Map() }]);
  } catch (reason) {
    const effect = 'so recent events of a kind whose handler was removed may become dead letters';
    logger.info(`${group}: the replay cannot be recorded, ${effect}`, { error: errorMessage(reason) });
  }
}
