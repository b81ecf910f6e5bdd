import type { Clock } from '@trunkline/kernel';
import type { Delivery, Engine, HistoryMode } from '../core/engine.js';
import { TrunklineError } from '../core/error.js';

/** Taken from the engine and not yet by the reader. */
const READ_AHEAD = 64;
/** An engine that is out of reach for longer than this ends the reading. */
const UNAVAILABLE_TIMEOUT_MS = 30_000;

/** A delivery that its reader has not taken. */
interface Offered {
  readonly delivery: Delivery;
  readonly taken: () => void;
}

/**
 * What a channel holds, one message after the other, in the order of each partition; as fast as it is read. Leaving the
 * loop early ends the reading. Throws `ENGINE_UNAVAILABLE` when the engine is silent and out of reach for 30 seconds.
 */
export async function* readHistory(
  { engine, clock }: { readonly engine: Engine; readonly clock: Clock },
  channel: string,
  mode: Omit<HistoryMode, 'kind'> = {},
): AsyncGenerator<Delivery, void, undefined> {
  const offered: Offered[] = [];
  let wake = (): void => {};
  const options = { channels: [channel], order: 'none', concurrency: READ_AHEAD, from: 'earliest' } as const;
  const subscription = await engine.subscribe({ ...options, mode: { ...mode, kind: 'history' } }, (delivery) => {
    return new Promise((taken) => {
      offered.push({ delivery, taken });
      wake();
    });
  });
  let hasEnded = false;
  void subscription.ended.then(() => {
    hasEnded = true;
    wake();
  });
  try {
    for (;;) {
      const next = offered.shift();
      if (next !== undefined) {
        yield next.delivery;
        next.taken();
        continue;
      }
      if (hasEnded) return;
      const isAwake = await woken(clock, (awake) => (wake = awake));
      const { state, reason = 'the engine is out of reach' } = subscription.status();
      if (!isAwake && state === 'failed') throw new TrunklineError('ENGINE_UNAVAILABLE', `${channel}: ${reason}`);
    }
  } finally {
    for (const { taken } of offered) taken();
    await subscription.close(0);
  }
}

/** Resolves with whether somebody called `awake` before the silence was too long. */
function woken(clock: Clock, give: (awake: () => void) => void): Promise<boolean> {
  return new Promise((resolve) => {
    const timer = clock.after(UNAVAILABLE_TIMEOUT_MS, () => resolve(false));
    give(() => {
      timer.cancel();
      resolve(true);
    });
  });
}
