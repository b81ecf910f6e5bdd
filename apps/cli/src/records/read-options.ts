import { nodeClock } from '@trunkline/platform';
import type { Session } from '../core/session.js';
import type { OutputOptions } from './output.js';

/** The options that `consume` and `tail` share. */
export interface ReadOptions extends OutputOptions {
  readonly key?: string;
  readonly partition?: number;
  readonly follow?: boolean;
  /** Milliseconds. */
  readonly for?: number;
}

/** Runs `read` with a signal that is aborted by Ctrl-C, after the time of `--for`, and when `read` has settled. */
export async function withStopSignal(
  { signal }: Session,
  { for: forMs }: ReadOptions,
  read: (stop: AbortSignal) => Promise<void>,
): Promise<void> {
  const controller = new AbortController();
  const timer = forMs === undefined ? undefined : nodeClock.after(forMs, () => controller.abort());
  try {
    await read(AbortSignal.any([signal, controller.signal]));
  } finally {
    timer?.cancel();
    controller.abort();
  }
}
