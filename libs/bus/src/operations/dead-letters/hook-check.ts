import type { Delivery } from '../../core/engine.js';
import { HEADER } from '../../core/messages/headers.js';
import { headerText } from '../../core/messages/message.js';
import type { FailureCheck } from '../../queues/tracked/failure-records.js';
import { type GroupFailures, holderOf } from './group-failures.js';
import { type IndexedLetter, indexed } from './letter-index.js';
import { pollWhile } from './polling.js';

/** How many failures are remembered, to recognize a dead letter whose write was repeated. */
const RECENT_MAX = 2_000;
const UNCHECKED = "a failure hook cannot check whether its job is still failed; apply the service's plan again";

type Verdict = Awaited<ReturnType<FailureCheck['check']>>;

/**
 * See {@link FailureCheck}. A hook skips a redriven failure only if that is older than the hook. Otherwise one service's
 * hook, by retrying the job, would hide the failure from the hooks of the others.
 */
export class HookCheck implements FailureCheck {
  readonly #recent = new Map<string, IndexedLetter>();

  constructor(
    private readonly open: () => GroupFailures,
    private readonly isTracked: boolean,
    private readonly startedAtMs: number,
  ) {}

  async check(record: Delivery): Promise<Verdict> {
    const failures = this.open();
    const letter = indexed(record);
    const isLetter = record.channel === failures.ledger.specs.letters.channel;
    if (isLetter) {
      const first = this.#firstOfFailure(record, letter);
      // A job that is retried immediately may fail twice in one millisecond.
      if (first.offset !== letter.offset && (await stateOf(failures, first)) === 'open') return 'obsolete';
      if (letter.timestampMs < this.startedAtMs && (await stateOf(failures, letter)) === 'redriven') return 'obsolete';
    }
    if (!this.isTracked) return 'failed';
    const lookUp = async (): Promise<Verdict> => {
      const jobs = await failures.jobs();
      const holder = jobs && (await holderOf(jobs, letter));
      if (holder?.isOwn !== true || holder.job.state === 'failed') return 'failed';
      const state = isLetter ? await stateOf(failures, letter) : 'open';
      if (state === 'redriven' || state === 'discarded') return 'failed';
      // Without the markers, a retry looks like a failure that was never recorded. A hook runs at least once.
      if (state === 'unknown' && holder.job.state !== 'running') return 'failed';
      return holder.isFinished && state === 'open' ? 'obsolete' : 'pending';
    };
    return await pollWhile(failures.deps.clock, (verdict) => verdict === 'pending', lookUp).catch(
      (reason: unknown) => failures.tolerate(reason, UNCHECKED) ?? 'failed',
    );
  }

  #firstOfFailure({ headers }: Delivery, letter: IndexedLetter): IndexedLetter {
    const failure = `${letter.identity} ${headerText(headers, HEADER.errorLast)}`;
    const first = this.#recent.getOrInsert(failure, letter);
    if (this.#recent.size > RECENT_MAX) this.#recent.delete(this.#recent.keys().next().value!);
    return first;
  }
}

async function stateOf(
  failures: GroupFailures,
  letter: IndexedLetter,
): Promise<'unknown' | 'open' | 'locked' | 'redriven' | 'discarded'> {
  const { ledger, deps } = failures;
  try {
    if (!(await deps.engine.capabilities.hasChannel(ledger.specs.markers.channel))) return 'open';
    const resolutions = await ledger.resolutions.read();
    return (
      resolutions.outcomeOf(letter) ??
      (resolutions.locks.isLocked(letter.offset, deps.clock.nowMs()) ? 'locked' : 'open')
    );
  } catch (reason) {
    return failures.tolerate(reason, UNCHECKED) ?? 'unknown';
  }
}
