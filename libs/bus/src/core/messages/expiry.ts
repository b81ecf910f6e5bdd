import { HEADER, headerNumber } from './headers.js';
import type { MessageHeaders } from '../port/messages.js';

/** Keeps a worker whose clock is slightly behind from running the job early. */
const MARGIN_MS = 1_000;

/** A delay or backoff need not last beyond this time, because the job can then only fail. `Infinity` without an expiry. */
export function latestDueAtMs(headers: MessageHeaders): number {
  return (headerNumber(headers, HEADER.expiresAt) ?? Infinity) + MARGIN_MS;
}
