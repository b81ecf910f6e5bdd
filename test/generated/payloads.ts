import { TestClaims } from '@trunkline/test-support';
import type { Job } from './history.js';

/** The payload of a job, its result, and the payload of its follow-up. */
export interface Payload {
  readonly number: number;
  /** Occurs nowhere else, so a search for it finds each copy of the payload. */
  readonly marker: string;
  readonly padding?: string;
  readonly isResult?: true;
}

const LARGE_BYTES = 100;
const MARKER = /<job (\d+)>/g;

export function payloadOf({ number, options }: Job): Payload {
  return { number, marker: `<job ${number}>`, ...(options.isLarge && { padding: '.'.repeat(LARGE_BYTES) }) };
}

/** The numbers of the jobs whose markers occur in a text. */
export function markersIn(text: string): number[] {
  return Array.from(text.matchAll(MARKER), ([, number]) => Number(number));
}

/** `claimCheck` computes its checksums on another thread, which virtual time would not wait for. */
export function createClaims(): TestClaims {
  return new TestClaims(LARGE_BYTES);
}
