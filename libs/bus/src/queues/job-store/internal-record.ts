import { CARRIED_HEADER, INTERNAL_ID_PREFIX, JOB_HEADER, carriedHeaders, carriedSettings } from '@trunkline/job-store';
import { utf8 } from '@trunkline/kernel';
import type { Dedupe, OutgoingMessage } from '../../core/engine.js';
import { TrunklineError } from '../../core/errors/error.js';
import { HEADER } from '../../core/messages/headers.js';
import type { JobRecord } from '../../core/port/job-store.js';
import type { RecurrenceDefinition } from '../schedules/recurrence.js';
import { withoutRelayHeaders } from '../../pipeline/send/queue-settings.js';
import type { SendBatcher } from '../../pipeline/send/send-batcher.js';
import { sendAndCheck } from './admission.js';

/*
 * The record of an internal job carries another job. Its value is that job's value. The job's key and headers are in
 * headers with other names, so that the store does not apply them, and the rest is JSON in `tl-carried`.
 */

export const SCHEDULE_PREFIX = `${INTERNAL_ID_PREFIX}schedule:`;
/** The stored schedules and the sealed sets that have not ended, of one queue. */
export const INTERNAL_JOBS_MAX = 1_000_000;

/** No codec accepts it, so a reader that does not know internal jobs cannot mistake one for a job. */
const CONTENT_TYPE = utf8('application/vnd.trunkline.internal-job');

export interface CarriedJob {
  readonly message: OutgoingMessage;
  /** For a final job. At most one of the two is present. */
  readonly dueAtMs?: number | undefined;
  readonly delayMs?: number | undefined;
  /** For a schedule: the time that it took over from the one that it replaced, whose worker may have sent that run. */
  readonly keptAtMs?: number | undefined;
  /** For a schedule. */
  readonly recurrence?: RecurrenceDefinition | undefined;
  readonly skipIfWaiting?: true | undefined;
}

interface Settings extends Omit<CarriedJob, 'message'> {
  readonly channel?: unknown;
  readonly dedupe?: Dedupe;
}

/** Throws `MESSAGE_TOO_LARGE` for a payload in the claim store, which may remove it before the job is sent. */
export function internalRecord(
  queue: string,
  id: string,
  { message, ...settings }: CarriedJob,
  own: Readonly<Record<string, string>>,
): OutgoingMessage {
  const { channel, key, value, dedupe } = message;
  if (message.headers.has(HEADER.claimSha256)) {
    const detail = 'the payload of a schedule or a final job cannot go to the claim store; send a reference to it';
    throw new TrunklineError('MESSAGE_TOO_LARGE', `${queue}: ${detail}`);
  }
  const texts = {
    ...own,
    [JOB_HEADER.id]: id,
    [CARRIED_HEADER.settings]: JSON.stringify({ ...settings, channel, dedupe }),
  };
  const headers = new Map(Object.entries(texts).map(([name, text]) => [name, utf8(text)]));
  headers.set(HEADER.contentType, CONTENT_TYPE);
  if (key !== undefined) headers.set(CARRIED_HEADER.key, key);
  for (const [name, header] of withoutRelayHeaders(message).headers) headers.set(CARRIED_HEADER.prefix + name, header);
  return { channel: queue, partition: 0, value, headers };
}

/** Throws `DECODE_FAILED` for a record that `internalRecord` did not build. */
export function carriedJob(record: JobRecord): CarriedJob {
  const { channel, dedupe, ...settings }: Settings = carriedSettings(record.headers);
  if (typeof channel !== 'string')
    throw new TrunklineError(
      'DECODE_FAILED',
      `${record.channel}: the header ${CARRIED_HEADER.settings} is missing or invalid`,
    );
  const headers = carriedHeaders(record.headers);
  const key = record.headers.get(CARRIED_HEADER.key);
  return {
    ...settings,
    message: withoutRelayHeaders({
      channel,
      value: record.value,
      headers,
      ...(key && { key }),
      ...(dedupe && { dedupe }),
    }),
  };
}

/** Resolves with whether the store added it. Rejects with `QUEUE_FULL` at the limit. */
export async function sendInternal(batcher: Pick<SendBatcher, 'send'>, record: OutgoingMessage): Promise<boolean> {
  try {
    return (await sendAndCheck(batcher, record, INTERNAL_JOBS_MAX)) === true;
  } catch (reason) {
    if (!(reason instanceof TrunklineError && reason.code === 'QUEUE_FULL')) throw reason;
    const detail = `a queue can have at most ${INTERNAL_JOBS_MAX} schedules and sealed sets that have not ended`;
    throw new TrunklineError('QUEUE_FULL', `${record.channel}: ${detail}`);
  }
}
