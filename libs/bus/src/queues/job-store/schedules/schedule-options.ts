import { jobOptionsOf } from '@trunkline/job-store';
import { bytesEqual, channelFor, fromUtf8, utf8 } from '@trunkline/kernel';
import { booleanOption } from '../../../core/context.js';
import { isTracked } from '../../../core/contracts/contract.js';
import type { OutgoingMessage } from '../../../core/engine.js';
import { TrunklineError } from '../../../core/errors/error.js';
import { isUserHeader } from '../../../core/messages/headers.js';
import { typeName, wrongType } from '../../../core/options/input-types.js';
import { isJobKind, kindNameOf, kindsOf } from '../../../core/contracts/job-kinds.js';
import { jobRetryOf } from '../../../core/jobs/job-retry.js';
import type { EnqueueOptions } from '../../../core/options/send-options.js';
import { notTracked } from '../../../core/options/tracking-options.js';
import type { EditedSchedule, RecurringJob, ScheduleStatus } from '../../feature-types.js';
import type { AnyQueue } from '../../queue-backend.js';
import type { RecurrenceDefinition } from '../../schedules/recurrence.js';
import { definitionOf } from './stored-recurrence.js';

/* Converts between the options of a schedule and its stored job. `checkedSchedule` accepts all of `storedOptions`. */

const OPTIONS = ['key', 'headers', 'priority', 'retry', 'tenant'] as const;

type StoredOptions = Pick<ScheduleStatus, (typeof OPTIONS)[number] | 'kind' | 'keyBytes'>;

interface CheckedSchedule {
  /** The queue, or the kind of the schedule's jobs. */
  readonly contract: AnyQueue;
  readonly recurrence: RecurrenceDefinition;
  readonly skipIfWaiting: true | undefined;
  readonly payload: unknown;
  readonly options: EnqueueOptions;
}

/** Throws `MISUSE` for an invalid argument of `set`. */
export function checkedSchedule(
  subject: string,
  queue: AnyQueue,
  job: RecurringJob<unknown> | EditedSchedule<unknown>,
): CheckedSchedule {
  if (typeName(job) !== 'Object') throw wrongType(subject, 'an object with recurrence and payload', job);
  const given: Partial<EditedSchedule<unknown>> = job;
  const { id, nextRunAtMs, recurrence, payload, payloadError, kind, keyBytes, skipIfWaiting, ...options } = given;
  // Outside a result of `get`, `id` would be meant for the runs.
  const named = Object.entries(
    id === undefined || nextRunAtMs === undefined ? { id, nextRunAtMs, ...options } : options,
  );
  const [other] = named.find(([name, value]) => value !== undefined && !OPTIONS.some((each) => each === name)) ?? [];
  if (other !== undefined)
    throw new TrunklineError(
      'MISUSE',
      `${subject}: ${other} does not apply to a schedule; use ${OPTIONS.join(', ')}, skipIfWaiting`,
    );
  if (payload === undefined && payloadError !== undefined) {
    const detail = `pass a new payload, because the stored one could not be decoded: ${payloadError.text}`;
    throw new TrunklineError('MISUSE', `${subject}: ${detail}`);
  }
  booleanOption(`${subject}: skipIfWaiting`, skipIfWaiting);
  if (skipIfWaiting === true && !isTracked(queue)) throw notTracked(subject, 'skipIfWaiting');
  const keepsKey = keyBytes !== undefined && options.key === fromUtf8(keyBytes);
  return {
    contract: kind === undefined ? queue : contractOfKind(subject, queue, kind),
    recurrence: definitionOf(subject, recurrence),
    skipIfWaiting: skipIfWaiting === true || undefined,
    payload,
    options: keepsKey ? { ...options, key: keyBytes } : options,
  };
}

/** The options with which a schedule's job was built. */
export function storedOptions(queue: string, { channel, key, headers }: OutgoingMessage): StoredOptions {
  const { kind, tenant, priority = channel === channelFor(queue, 'high') ? 1 : undefined } = jobOptionsOf(headers);
  const retry = jobRetryOf(headers);
  const own = [...headers]
    .filter(([name]) => isUserHeader(name))
    .map(([name, value]) => [name, isText(value) ? fromUtf8(value) : Uint8Array.from(value)] as const);
  return {
    ...(kind !== undefined && { kind }),
    ...(tenant !== undefined && { tenant }),
    ...(key !== undefined && { key: fromUtf8(key) }),
    ...(key !== undefined && !isText(key) && { keyBytes: Uint8Array.from(key) }),
    ...(priority !== undefined && { priority }),
    ...(retry !== undefined && { retry }),
    ...(own.length > 0 && { headers: Object.fromEntries(own) }),
  };
}

function contractOfKind(subject: string, queue: AnyQueue, kind: string): AnyQueue {
  if (kind === kindNameOf(queue)) return queue;
  const contract = isJobKind(queue) ? undefined : kindsOf(queue).get(kind);
  if (contract !== undefined) return contract;
  const detail = `its jobs have the kind ${JSON.stringify(kind)}; pass that kind's contract to bus.schedules`;
  throw new TrunklineError('MISUSE', `${subject}: ${detail}`);
}

function isText(bytes: Uint8Array): boolean {
  return bytesEqual(utf8(fromUtf8(bytes)), bytes);
}
