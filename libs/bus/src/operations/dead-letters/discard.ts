import type { GroupFailures } from './group-failures.js';
import { type JobSource, ignorePermanent } from './job-source.js';
import type { IndexedLetter } from './letter-index.js';
import type { LockedMessage } from './letter-ledger.js';
import { pollWhile } from './polling.js';

/** Removes the failed jobs of dead letters, and closes those as discarded. Resolves with the number that were still open. */
export async function discardLetters(failures: GroupFailures, letters: readonly IndexedLetter[]): Promise<number> {
  if (letters.length === 0) return 0;
  const { ledger, deps } = failures;
  // Without the right to remove a job, the marker alone keeps it out of redrives and bulk retries.
  const [index, jobs] = await Promise.all([ledger.letters.read(), failures.jobs().catch(ignorePermanent)]);
  /** By identity, because a message can have several dead letters. */
  const removals = new Map<string, Promise<boolean | undefined>>();
  let count = 0;
  const discard = async (letter: IndexedLetter, message: LockedMessage): Promise<void> => {
    if (message.status !== 'locked') return;
    if (jobs !== undefined && !removals.has(letter.identity))
      removals.set(letter.identity, removeJob(failures, jobs, letter).catch(ignorePermanent));
    message.close((await removals.get(letter.identity)) === true ? 'restorable' : 'discarded');
    count += 1;
  };
  let pending = letters;
  const attempt = (): Promise<void> =>
    ledger.locking(index, pending, async (messages) => {
      const discards = pending.map((letter, at) => discard(letter, messages[at]!));
      pending = pending.filter((_, at) => messages[at]!.status === 'busy');
      // Every removal must end within the lock, so that it gets its marker.
      await Promise.allSettled(discards);
      await Promise.all(discards);
    });
  await pollWhile(deps.clock, () => pending.length > 0, attempt);
  if (pending.length > 0) throw failures.busy(`dead letter ${pending[0]!.offset}`);
  return count;
}

async function removeJob(failures: GroupFailures, jobs: JobSource, letter: IndexedLetter): Promise<boolean> {
  if (letter.isTruncated) return false; // The job has the only complete payload, which `job.retry()` needs.
  const holder = await failures.settledHolder(jobs, letter);
  return holder?.isOwn === true && holder.job.state === 'failed' && (await holder.job.remove());
}
