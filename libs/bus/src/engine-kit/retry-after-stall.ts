import type { Clock } from '@trunkline/kernel';
import { TrunklineError } from '../core/errors/error.js';
import { StallDetector } from './stall-detector.js';

/** With a shorter timeout, the ordinary delay of a timer would count as a stall. */
const MIN_TIMEOUT_MS = 1_000;

/**
 * Runs `connect`, and once more if it found the server unavailable while the event loop was blocked for much of
 * `timeoutMs`. Timers run before sockets are read, so such a timeout says nothing about the server.
 */
export async function retryAfterStall(clock: Clock, timeoutMs: number, connect: () => Promise<void>): Promise<void> {
  const stalls = new StallDetector(clock, Math.max(MIN_TIMEOUT_MS, timeoutMs));
  try {
    return await connect();
  } catch (reason) {
    const isUnavailable = reason instanceof TrunklineError && reason.code === 'ENGINE_UNAVAILABLE';
    if (!isUnavailable || stalls.latest() === undefined) throw reason;
  } finally {
    stalls.close();
  }
  await connect();
}
