import type { GroupFailures } from './group-failures.js';
import { type JobSource, ignorePermanent } from './job-source.js';
import type { IndexedLetter } from './letter-index.js';
import type { LetterScope, LockedMessage } from './letter-ledger.js';
import { pollWhile } from './polling.js';

const TENANT_BATCH_SIZE = 500;

/** Removes the failed jobs of dead letters, and closes those as discarded. Resolves with the number that were still open. */
export async function discardLetters(failures: GroupFailures, letters: readonly IndexedLetter[]): Promise<number> {
  if (letters.length === 0) return 0;
  // Without the right to remove a job, the marker alone keeps it out of redrives and bulk retries.
  return await closeLetters(failures, letters, {}, await failures.jobs().catch(ignorePermanent));
}

/** Discards a tenant's dead letters so that none can be restored. Resolves with the number that were open or restorable. */
export async function discardTenantLetters(
  failures: GroupFailures,
  tenant: string,
  where: (letter: IndexedLetter) => boolean = () => true,
): Promise<number> {
  const [index, resolutions] = await failures.readLetters();
  const letters = index.ofTenant(tenant).filter((letter) => !resolutions.isFinal(letter) && where(letter));
  for (let at = 0; at < letters.length; at += TENANT_BATCH_SIZE)
    await closeLetters(failures, letters.slice(at, at + TENANT_BATCH_SIZE), { includesDiscarded: true });
  return letters.length;
}

/** With `jobs`, it also removes the failed jobs of the dead letters, which then become restorable. */
async function closeLetters(
  failures: GroupFailures,
  letters: readonly IndexedLetter[],
  scope: LetterScope,
  jobs?: JobSource,
): Promise<number> {
  const { ledger, deps } = failures;
  const index = await ledger.letters.read();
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
    ledger.locking(
      index,
      pending,
      async (messages) => {
        const discards = pending.map((letter, at) => discard(letter, messages[at]!));
        pending = pending.filter((_, at) => messages[at]!.status === 'busy');
        // Every removal must end within the lock, so that it gets its marker.
        await Promise.allSettled(discards);
        await Promise.all(discards);
      },
      scope,
    );
  await pollWhile(deps.clock, () => pending.length > 0, attempt);
  if (pending.length > 0) throw failures.busy(`dead letter ${pending[0]!.offset}`);
  return count;
}

async function removeJob(failures: GroupFailures, jobs: JobSource, letter: IndexedLetter): Promise<boolean> {
  if (letter.isTruncated) return false; // The job has the only complete payload, which `job.retry()` needs.
  const holder = await failures.settledHolder(jobs, letter);
  return holder?.isOwn === true && holder.job.state === 'failed' && (await holder.job.remove());
}
