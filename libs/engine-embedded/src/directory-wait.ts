import { resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Logger, systemCode } from '@trunkline/kernel';
import { nodeClock } from '@trunkline/platform';
import { type EmbeddedOptions, embeddedSettings } from './options.js';

const POLL_MS = 100;

/**
 * Repeats `open` while the data directory is locked, for up to `lockWaitMs`. `nest start --watch` starts the next process
 * while the previous one is still draining. `requireOpen` throws to end the wait.
 */
export async function openWhenUnlocked<T>(
  open: () => Promise<T>,
  options: EmbeddedOptions,
  logger: Logger,
  requireOpen: () => void,
): Promise<T> {
  const startedMs = nodeClock.monotonicMs();
  for (let isFirst = true; ; isFirst = false) {
    try {
      return await open();
    } catch (reason) {
      if (!isLocked(reason)) throw reason;
      const { dataDir, lockWaitMs } = embeddedSettings(options);
      if (nodeClock.monotonicMs() - startedMs >= lockWaitMs) throw reason;
      const wait = `waiting up to ${lockWaitMs} ms (lockWaitMs) for the process that uses it to exit`;
      if (isFirst) logger.warn(`The data directory ${resolve(dataDir)} is locked; ${wait}`);
    }
    await sleep(POLL_MS); // Unlike the clock's timers, this one keeps the process alive.
    requireOpen();
  }
}

function isLocked(reason: unknown): boolean {
  if (systemCode(reason) === 'ELOCKED') return true;
  return reason instanceof Error && isLocked(reason.cause);
}
