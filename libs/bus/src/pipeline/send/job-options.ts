import { JOB_HEADER } from '@trunkline/job-store';
import { type Clock, channelFor, utf8, shownNumber } from '@trunkline/kernel';
import { type Queue, isTracked } from '../../core/contracts/contract.js';
import type { BusEngine, Dedupe, OutgoingMessage } from '../../core/engine.js';
import { TrunklineError, USE_COMBINED } from '../../core/errors/error.js';
import { HEADER } from '../../core/messages/headers.js';
import { storableId } from '../../core/messages/key-text.js';
import { typeName, wrongType } from '../../core/options/input-types.js';
import { isJobKind } from '../../core/contracts/job-kinds.js';
import { checkJobName } from '../../core/jobs/job-names.js';
import { jobRetryHeader } from '../../core/jobs/job-retry.js';
import type { EnqueueOptions, TrackedEnqueueOptions } from '../../core/options/send-options.js';
import { checkJobId, notTracked } from '../../core/options/tracking-options.js';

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
  const { dedupeId, delayMs, at, expiresAt, tenant, set } = options;
  if (tenant !== undefined) checkJobName(queue, 'tenant', tenant);
  if (set !== undefined && !isTracked(contract)) throw notTracked(queue, 'the set option');
  if (set !== undefined) checkJobName(queue, 'set', set);
  if (dedupeId !== undefined && typeof dedupeId !== 'string')
    throw wrongType(`${queue}: dedupeId`, 'a string', dedupeId);
  if (typeof (delayMs ?? 0) !== 'number') throw wrongType(`${queue}: delayMs`, 'a number', delayMs);
  if (at !== undefined && typeName(at) !== 'Date') throw wrongType(`${queue}: at`, 'a Date', at);
  if (expiresAt !== undefined && typeName(expiresAt) !== 'Date') {
    throw wrongType(`${queue}: expiresAt`, 'a Date', expiresAt);
  }
  checkPriority(contract, options.priority ?? 'normal');
  // A rejected job would open its window, and the engine would then drop the sender's next try.
  if (options.dedupeMs && contract.maxWaiting !== undefined)
    throw new TrunklineError(
      'MISUSE',
      `${queue}: dedupeMs cannot be combined with maxWaiting; use id on a tracked queue instead`,
    );
}

function checkPriority({ name, priorities, priorityLevels = 2 }: Queue<unknown, never>, priority: unknown): void {
  if (priority === 'normal') return;
  const isLevel = typeof priority === 'number' && Number.isInteger(priority) && priority >= 1;
  if (!priorities && (isLevel || priority === 'high')) {
    const needed = isLevel
      ? `priority ${priority} needs a queue defined with priorities`
      : `priority 'high' needs a queue defined with priorities: true`;
    throw new TrunklineError('MISUSE', `${name}: ${needed}`);
  }
  if (priority === 'high' || (isLevel && priority <= priorityLevels)) return;
  const expected = `'high', 'normal' or an integer from 1 to ${priorityLevels}`;
  throw new TrunklineError('MISUSE', `${name}: priority must be ${expected}, got ${shownNumber(priority)}`);
}

function checkTrackedOptions(queue: string, { id, ifExists }: JobOptions): void {
  const mode: unknown = ifExists ?? 'skip';
  if (id !== undefined) checkJobId(queue, id);
  if (mode !== 'skip' && mode !== 'replace' && mode !== 'after') {
    throw new TrunklineError('MISUSE', `${queue}: ifExists must be 'skip', 'replace' or 'after', got ${String(mode)}`);
  }
}

/** The channel for a job's priority. */
export function jobChannel({ name }: Queue<unknown, never>, { priority }: EnqueueOptions): string {
  return priority === 'high' || priority === 1 ? channelFor(name, 'high') : name;
}

/** A priority between the highest and the lowest. Only such a level needs a header, and with it the job store. */
export function middlePriority(
  { priorityLevels = 2 }: Queue<unknown, never>,
  { priority }: EnqueueOptions,
): number | undefined {
  return typeof priority === 'number' && priority > 1 && priority < priorityLevels ? priority : undefined;
}

/** The feature of a built job that only the job store has, if any. */
export function jobStoreFeature({ headers }: OutgoingMessage): string | undefined {
  if (headers.has(JOB_HEADER.kind)) return 'a job with a kind';
  if (headers.has(JOB_HEADER.tenant)) return 'a job with a tenant';
  if (headers.has(JOB_HEADER.set)) return 'a job in a set';
  return headers.has(JOB_HEADER.priority) ? 'a priority between the highest and the lowest' : undefined;
}

/** The due time of a delayed job, or undefined. Throws `MISUSE` for an invalid time. */
export function dueAt(name: string, { delayMs, at }: EnqueueOptions, clock: Clock): number | undefined {
  if (delayMs === undefined && at === undefined) return undefined;
  if (delayMs !== undefined && at !== undefined)
    throw new TrunklineError('MISUSE', `${name}: delayMs and at cannot be combined`);
  const nowMs = clock.nowMs();
  const dueAtMs = at === undefined ? nowMs + Math.max(delayMs ?? 0, 0) : at.getTime();
  if (!(dueAtMs - nowMs <= DELAY_MS_MAX)) {
    const given = at === undefined ? `delayMs is ${delayMs}` : `at is ${String(at)}`;
    throw new TrunklineError(
      'MISUSE',
      `${name}: ${given}; it must be a valid time at most ${DELAY_MS_MAX} ms (366 days) ahead`,
    );
  }
  return Math.ceil(dueAtMs);
}

export function addJobHeaders(
  headers: Map<string, Uint8Array>,
  contract: Queue<unknown, never>,
  options: JobOptions,
): void {
  const { name } = contract;
  const { id, dedupeId, expiresAt, retry, tenant, set } = options;
  const priority = middlePriority(contract, options);
  if (priority !== undefined) headers.set(JOB_HEADER.priority, utf8(String(priority)));
  if (isJobKind(contract)) headers.set(JOB_HEADER.kind, utf8(contract.kindName));
  if (tenant !== undefined) headers.set(JOB_HEADER.tenant, utf8(tenant));
  if (set !== undefined) headers.set(JOB_HEADER.set, utf8(set));
  if (retry !== undefined) headers.set(HEADER.jobRetry, jobRetryHeader(name, retry));
  if (id !== undefined) headers.set(HEADER.jobId, utf8(id));
  if (dedupeId !== undefined) {
    if (dedupeId.length === 0 || dedupeId.length > DEDUPE_ID_LENGTH_MAX) {
      throw new TrunklineError(
        'MISUSE',
        `${name}: dedupeId must have 1 to ${DEDUPE_ID_LENGTH_MAX} characters, got ${dedupeId.length}`,
      );
    }
    // The engine has already compared a job with those of its window, so no worker of any release may do so again.
    headers.set(options.dedupeMs ? HEADER.windowId : HEADER.dedupeId, utf8(storableId(dedupeId)));
  }
  if (expiresAt === undefined) return;
  const atMs = expiresAt.getTime();
  if (!Number.isSafeInteger(atMs) || atMs < 0)
    throw new TrunklineError('MISUSE', `${name}: expiresAt is not a valid date`);
  headers.set(HEADER.expiresAt, utf8(String(atMs)));
}

/** Throws `MISUSE` for an invalid window. */
export function dedupeOf(name: string, { dedupeId, dedupeMs }: EnqueueOptions): Dedupe | undefined {
  if (dedupeMs === undefined) {
    if (dedupeId === undefined) return undefined;
    const remedy =
      "set the time for which the engine drops repeats, or 0 to leave them to the worker's idempotent or inbox";
    throw new TrunklineError('MISUSE', `${name}: dedupeId needs dedupeMs; ${remedy}`);
  }
  if (dedupeId === undefined) throw new TrunklineError('MISUSE', `${name}: dedupeMs needs a dedupeId`);
  if (!(Number.isInteger(dedupeMs) && dedupeMs >= 0 && dedupeMs <= DELAY_MS_MAX)) {
    const detail = `${name}: dedupeMs must be an integer from 0 to ${DELAY_MS_MAX} (366 days), got ${shownNumber(dedupeMs)}`;
    throw new TrunklineError('MISUSE', detail);
  }
  return dedupeMs === 0 ? undefined : { id: `${name} ${storableId(dedupeId)}`, windowMs: dedupeMs };
}

/** Throws `UNSUPPORTED` if the engine cannot deduplicate this job. A Kafka engine knows that only once it has connected. */
export function checkDedupes(name: string, { dedupe }: OutgoingMessage, engine: BusEngine): void {
  if (dedupe === undefined || engine.capabilities.dedupes) return;
  const detail = `${name}: dedupeMs needs the dedupes feature, which the ${engine.name} engine lacks; set it to 0 and use the worker option idempotent instead, or ${USE_COMBINED}`;
  throw new TrunklineError('UNSUPPORTED', detail);
}
