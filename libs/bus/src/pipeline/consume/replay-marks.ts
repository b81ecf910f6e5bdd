import { fromUtf8, utf8 } from '@trunkline/kernel';
import type { BusContext } from '../../core/context.js';
import { errorMessage } from '../../core/errors/thrown-value.js';

/** In the channel of pauses, the key of a replay mark is its group's name and this. */
const REPLAY_SUFFIX = '/replay';
/** The oldest is dropped first. */
const GROUPS_MAX = 10_000;

/** The times that {@link writeReplayMark} has recorded. */
export class ReplayMarks {
  readonly #byGroup = new Map<string, number>();

  /** It is 0 for a group that was never moved. */
  of(group: string): number {
    return this.#byGroup.get(group) ?? 0;
  }

  /** Returns whether a record of the channel of pauses is a replay mark. */
  receive(key: string, value: Uint8Array | null): boolean {
    if (!key.endsWith(REPLAY_SUFFIX)) return false;
    const group = key.slice(0, -REPLAY_SUFFIX.length);
    const markMs = value === null ? NaN : Number(fromUtf8(value));
    // A move during a replay writes an earlier time, which does not make finished events new again.
    if (Number.isFinite(markMs) && markMs > this.of(group)) this.#byGroup.set(group, markMs);
    const [oldest = group] = this.#byGroup.keys();
    if (this.#byGroup.size > GROUPS_MAX) this.#byGroup.delete(oldest);
    return true;
  }
}

/**
 * Records, before a group is moved, the time before which it has finished every event. Its subscribers then skip the
 * history of a removed handler instead of waiting for that handler. The record stays true if the move fails. Never
 * rejects, because without it those events only become dead letters.
 */
export async function writeReplayMark(
  { engine, clock, shared, logger }: Pick<BusContext, 'engine' | 'clock' | 'shared' | 'logger'>,
  topic: string,
  group: string,
): Promise<void> {
  const { oldestUnfinished, hasChannel } = engine.capabilities;
  const { channel } = shared.pauses;
  try {
    if (oldestUnfinished === undefined || (await hasChannel?.(channel)) === false) return;
    const nowMs = clock.nowMs();
    const markMs = Math.min(nowMs, (await oldestUnfinished(topic, group)) ?? nowMs);
    await engine.publish([{ channel, key: utf8(group + REPLAY_SUFFIX), value: utf8(`${markMs}`), headers: new Map() }]);
  } catch (reason) {
    const effect = 'so recent events of a kind whose handler was removed may become dead letters';
    logger.info(`${group}: the replay cannot be recorded, ${effect}`, { error: errorMessage(reason) });
  }
}
