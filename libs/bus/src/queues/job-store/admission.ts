import { type JobAdmission, JOB_HEADER } from '@trunkline/job-store';
import { utf8 } from '@trunkline/kernel';
import type { OutgoingMessage } from '../../core/engine.js';
import { TrunklineError } from '../../core/errors/error.js';
import type { SendBatcher } from '../../pipeline/send/send-batcher.js';

/**
 * Sends a record, and resolves with whether it became a job. If that is unknown, it resolves with undefined, because the
 * id has a job either way. With `maxWaiting` there may be none, so it rejects. `onResend` is called first if the
 * outcome is that of a resend, whose earlier attempt may have added the job.
 */
export async function sendAndCheck(
  batcher: Pick<SendBatcher, 'send'>,
  record: OutgoingMessage,
  maxWaiting: number | undefined,
  onResend?: () => void,
): Promise<boolean | undefined> {
  const { channel } = record;
  const headers =
    maxWaiting === undefined
      ? record.headers
      : new Map(record.headers).set(JOB_HEADER.maxWaiting, utf8(String(maxWaiting)));
  const outcome: { admission: JobAdmission } = { admission: 'unknown' };
  const onAdmission: OutgoingMessage['onAdmission'] = (admission, isResend) => {
    outcome.admission = admission;
    if (isResend === true) onResend?.();
  };
  await batcher.send({ ...record, headers, onAdmission });
  if (outcome.admission === 'full') {
    const detail = `${channel}: the job was not added, because ${maxWaiting} jobs are waiting (maxWaiting)`;
    throw new TrunklineError('QUEUE_FULL', `${detail}; try again later`);
  }
  if (outcome.admission !== 'unknown') return outcome.admission === 'added';
  if (maxWaiting === undefined) return undefined;
  const detail =
    'the job may or may not have been added, because the engine could not report whether it exceeded maxWaiting';
  throw new TrunklineError('ENGINE_UNAVAILABLE', `${channel}: ${detail}`);
}
