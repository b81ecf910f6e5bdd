import { within } from './deadline.js';
import type { Lane } from './lane.js';
import type { BusParts } from './parts.js';

/** What is with the engine already gets at least so long to be answered, also when the deadline has passed. */
const SENDS_SETTLE_MS = 5_000;

/** What closes before the parts that a bus shares. */
export interface Open {
  readonly lanes: readonly Lane[];
  /** Those that wait for answers. */
  readonly asking: readonly { idle(): Promise<void>; close(): void }[];
  /** The bus's own subscriptions. */
  readonly own: readonly { close(): Promise<void> }[];
}

/** Lets handlers and callers finish, at most `deadlineMs`, and then what was sent. The engine is closed last, always. */
export async function closeAll(parts: BusParts, { lanes, asking, own }: Open, deadlineMs: number): Promise<void> {
  const { clock, delays, outbox, engine, validator } = parts;
  const untilMs = clock.monotonicMs() + deadlineMs;
  const leftMs = (): number => Math.max(0, untilMs - clock.monotonicMs());
  try {
    await Promise.allSettled([...lanes.map((lane) => lane.close(deadlineMs)), delays.close(deadlineMs)]);
    if (validator !== undefined) await within(clock, Math.max(leftMs(), SENDS_SETTLE_MS), validator.idle());
    await within(clock, leftMs(), Promise.all(asking.map((each) => each.idle())));
    for (const each of asking) each.close();
    await Promise.allSettled(own.map((each) => each.close()));
    await within(clock, Math.max(leftMs(), SENDS_SETTLE_MS), outbox.idle());
  } finally {
    await engine.close();
  }
}
