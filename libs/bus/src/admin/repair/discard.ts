import type { GroupFailures } from './group-failures.js';
import { ignorePermanent } from './job-source.js';
import type { IndexedLetter } from './letter-index.js';
import { pollWhile } from './polling.js';

/** Closes dead letters as discarded, and then removes their failed jobs. Resolves with the number that were still open. */
export async function discardLetters(failures: GroupFailures, letters: readonly IndexedLetter[]): Promise<number> {
  if (letters.length === 0) return 0;
  const { ledger, deps } = failures;
  const index = await ledger.letters.read();
  const discarded: IndexedLetter[] = [];
  let pending = letters;
  const attempt = (): Promise<void> =>
    ledger.locking(index, pending, (messages) => {
      for (const [at, message] of messages.entries()) {
        if (message.status !== 'locked') continue;
        message.close('discarded');
        discarded.push(pending[at]!);
      }
      pending = pending.filter((_, at) => messages[at]!.status === 'busy');
      return Promise.resolve();
    });
  await pollWhile(deps.clock, () => pending.length > 0, attempt);
  // Without the right to remove a job, the marker alone keeps it from being retried.
  await removeJobs(failures, discarded).catch(ignorePermanent);
  if (pending.length > 0) throw failures.busy(`dead letter ${pending[0]!.offset}`);
  return discarded.length;
}

async function removeJobs(failures: GroupFailures, letters: readonly IndexedLetter[]): Promise<void> {
  const jobs = await failures.jobs();
  if (jobs === undefined) return;
  await Promise.all(
    letters.map(async (letter) => {
      const holder = await failures.settledHolder(jobs, letter);
      if (holder?.isOwn === true && holder.job.state === 'failed') await holder.job.remove();
    }),
  );
}
