import { JOB_HEADER } from '@trunkline/job-store';
import type { OutgoingMessage } from '../../core/engine.js';
import { headerText } from '../../core/messages/message.js';
import { readHistory } from '../../engine-kit/read-history.js';
import type { Correction } from '../../queues/tracked/job-correction.js';
import type { DeadLetter } from './dead-letter.js';
import type { GroupFailures } from './group-failures.js';
import { addFromLetter } from './job-redrive.js';
import { type JobSource, ignorePermanent } from './job-source.js';
import { destinationOf, redrivenMessage } from './letter-destination.js';
import { indexedLetter } from './letter-index.js';
import type { LockedMessage } from './letter-ledger.js';
import { pollWhile } from './polling.js';

/** Enqueues a job that a discard has removed, from its dead letter. False if the id has no such job. */
export async function restoreJob(
  failures: GroupFailures,
  jobs: JobSource,
  id: string,
  correctionFor?: (kind: string) => Correction,
): Promise<boolean> {
  if ((await jobs.find(id)) !== undefined) return false;
  const letter = await restorableLetter(failures, id).catch(ignorePermanent);
  if (letter === undefined || letter.isHidden || destinationOf(failures, letter)?.kind !== 'job') return false;
  const { ledger, group, deps } = failures;
  const message = redrivenMessage(group, letter, false);
  const correct = correctionFor?.(headerText(message.headers, JOB_HEADER.kind) ?? '');
  const add = async (job: OutgoingMessage): Promise<boolean> =>
    (await addFromLetter(jobs, id, letter, job)) === undefined;
  const restore = async (lock: LockedMessage): Promise<boolean | 'busy'> => {
    if (lock.status !== 'locked') return lock.status === 'busy' ? 'busy' : false;
    // The dead letter may have been closed permanently since it was read.
    if (!ledger.resolutions.cached.isRestorable(indexedLetter(letter))) return false;
    const isAdded = await (correct?.(message, add) ?? add(message));
    if (isAdded) lock.close('redriven');
    return isAdded;
  };
  const index = await ledger.letters.read();
  const result = await pollWhile(
    deps.clock,
    (last) => last === 'busy',
    () => ledger.locking(index, [indexedLetter(letter)], ([lock]) => restore(lock!), { includesDiscarded: true }),
  );
  if (result === 'busy') throw failures.busy(`job "${id}"`);
  return result;
}

async function restorableLetter({ ledger, deps }: GroupFailures, id: string): Promise<DeadLetter | undefined> {
  if (!(await deps.engine.capabilities.hasChannel(ledger.specs.markers.channel))) return undefined;
  await ledger.createChannels();
  const [index, resolutions] = await Promise.all([ledger.letters.read(), ledger.resolutions.read()]);
  const latest = index.withJobId(id).at(-1);
  if (latest === undefined || latest.isTruncated || !resolutions.isRestorable(latest)) return undefined;
  const range = { since: { offset: latest.offset }, until: { offset: latest.offset + 1 } };
  for await (const record of readHistory(deps, ledger.specs.letters.channel, range)) {
    if (record.offset === latest.offset) return await resolutions.decode(record);
  }
  return undefined;
}
