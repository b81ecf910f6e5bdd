import { type Clock, utf8 } from '@trunkline/kernel';
import { highChannel } from '../core/channels.js';
import { type Queue, isTracked } from '../core/contract.js';
import type { BusEngine, Dedupe } from '../core/engine.js';
import { TrunklineError } from '../core/error.js';
import { HEADER } from '../core/headers.js';
import { typeName, wrongType } from '../core/input-types.js';
import type { EnqueueOptions, TrackedEnqueueOptions } from '../core/send-options.js';
import { checkJobId, notTracked } from '../core/tracking-options.js';

/** A year and a day. */
export const DELAY_MS_MAX = 366 * 86_400_000;
const DEDUPE_ID_LENGTH_MAX = 256;

type JobOptions = EnqueueOptions & TrackedEnqueueOptions;

/** Throws `MISUSE` for an option of the wrong type. Ranges are checked where the options are used. */
export function checkJobOptions(contract: Queue<unknown, never>, options: JobOptions): void {
  const queue = contract.name;
  if (isTracked(contract)) checkTrackedOptions(queue, options);
  else if (options.id !== undefined || options.ifExists !== undefined) {
    throw notTracked(queue, options.id === undefined ? 'ifExists' : 'the id option');
  }
  const { dedupeId, delayMs, at, expiresAt } = options;
  const priority: unknown = options.priority ?? 'normal';
  if (dedupeId !== undefined && typeof dedupeId !== 'string')
    throw wrongType(`${queue}: dedupeId`, 'a string', dedupeId);
  if (typeof (delayMs ?? 0) !== 'number') throw wrongType(`${queue}: delayMs`, 'a number', delayMs);
  if (at !== undefined && typeName(at) !== 'Date') throw wrongType(`${queue}: at`, 'a Date', at);
  if (expiresAt !== undefined && typeName(expiresAt) !== 'Date') {
    throw wrongType(`${queue}: expiresAt`, 'a Date', expiresAt);
  }
  if (priority !== 'high' && priority !== 'normal') {
    throw new TrunklineError('MISUSE', `${queue}: priority must be 'high' or 'normal', got ${String(priority)}`);
  }
}

function checkTrackedOptions(queue: string, { id, ifExists, dedupeMs }: JobOptions): void {
  const mode: unknown = ifExists ?? 'skip';
  if (id !== undefined) checkJobId(queue, id);
  if (mode !== 'skip' && mode !== 'replace') {
    throw new TrunklineError('MISUSE', `${queue}: ifExists must be 'skip' or 'replace', got ${String(mode)}`);
  }
  // A job that the engine has dropped would be `waiting` indefinitely.
  if (dedupeMs !== undefined)
    throw new TrunklineError('MISUSE', `${queue}: a tracked queue takes id instead of dedupeMs`);
}

/** The channel for a job's priority. Throws `MISUSE` if the queue has no priorities. */
export function channelFor({ name, priorities }: Queue<unknown, never>, { priority }: EnqueueOptions): string {
  if (priority !== 'high') return name;
  if (!priorities)
    throw new TrunklineError('MISUSE', `${name}: priority 'high' needs a queue defined with priorities: true`);
  return highChannel(name);
}

/** The due time of a delayed job, or undefined. Throws `MISUSE` for an invalid time. */
export function dueAt(name: string, { delayMs, at }: EnqueueOptions, clock: Clock): number | undefined {
  if (delayMs === undefined && at === undefined) return undefined;
  if (delayMs !== undefined && at !== undefined)
    throw new TrunklineError('MISUSE', `${name}: delayMs and at cannot be combined`);
  const nowMs = clock.nowMs();
  const dueAtMs = at === undefined ? nowMs + (delayMs ?? 0) : at.getTime();
  if (!(dueAtMs - nowMs <= DELAY_MS_MAX) || (delayMs ?? 0) < 0) {
    const given = at === undefined ? `delayMs is ${delayMs}` : `at is ${String(at)}`;
    throw new TrunklineError(
      'MISUSE',
      `${name}: ${given}; it must be a valid time at most ${DELAY_MS_MAX} ms (366 days) ahead, and delayMs must not be negative`,
    );
  }
  return Math.ceil(dueAtMs);
}

export function addJobHeaders(
  headers: Map<string, Uint8Array>,
  name: string,
  { id, dedupeId, expiresAt }: JobOptions,
): void {
  if (id !== undefined) headers.set(HEADER.jobId, utf8(id));
  if (dedupeId !== undefined) {
    if (dedupeId.length === 0 || dedupeId.length > DEDUPE_ID_LENGTH_MAX) {
      throw new TrunklineError(
        'MISUSE',
        `${name}: dedupeId must have 1 to ${DEDUPE_ID_LENGTH_MAX} characters, got ${dedupeId.length}`,
      );
    }
    headers.set(HEADER.dedupeId, utf8(dedupeId));
  }
  if (expiresAt === undefined) return;
  const atMs = expiresAt.getTime();
  if (!Number.isSafeInteger(atMs) || atMs < 0)
    throw new TrunklineError('MISUSE', `${name}: expiresAt is not a valid date`);
  headers.set(HEADER.expiresAt, utf8(String(atMs)));
}

/** Throws `MISUSE` for an invalid window, and `UNSUPPORTED` if the engine cannot deduplicate. */
export function dedupeOf(name: string, { dedupeId, dedupeMs }: EnqueueOptions, engine: BusEngine): Dedupe | undefined {
  if (dedupeMs === undefined) return undefined;
  if (dedupeId === undefined) throw new TrunklineError('MISUSE', `${name}: dedupeMs needs a dedupeId`);
  if (!(Number.isInteger(dedupeMs) && dedupeMs >= 1 && dedupeMs <= DELAY_MS_MAX)) {
    const detail = `${name}: dedupeMs must be an integer from 1 to ${DELAY_MS_MAX} (366 days), got ${dedupeMs}`;
    throw new TrunklineError('MISUSE', detail);
  }
  if (!engine.capabilities.dedupes) {
    const detail = `${name}: dedupeMs needs the dedupes feature, which the ${engine.name} engine lacks; use the worker option idempotent instead`;
    throw new TrunklineError('UNSUPPORTED', detail);
  }
  return { id: `${name} ${dedupeId}`, windowMs: dedupeMs };
}
