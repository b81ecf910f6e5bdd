import { HEADER, headerNumber } from '../../core/messages/headers.js';
import type { DeadLetter, RedriveResult } from './dead-letter.js';
import { EventRedrive, type EventRedriveDependencies } from './event-redrive.js';
import { BUSY, type GroupFailures } from './group-failures.js';
import { type Candidate, JobRedrive, type Outcome, REDRIVEN, blocked } from './job-redrive.js';
import { destinationOf, redrivenMessage } from './letter-destination.js';
import { type IndexedLetter, type LetterIndex, indexedLetter } from './letter-index.js';
import type { LockedMessage, Resolutions } from './letter-ledger.js';
import { pollWhile } from './polling.js';

const ALREADY_HANDLED: Outcome = { outcome: 'resolved', reason: 'its message was already redriven or discarded' };

interface RedriveSettings {
  readonly maxRedrives: number;
  readonly force: boolean;
  readonly dryRun: boolean;
  readonly onResult: (result: RedriveResult) => void;
}

type Locked = Candidate & { readonly lock: LockedMessage };

/** One redrive of a group. It decides about each dead letter, runs its message, and closes it. */
export class Redrive {
  readonly #events: EventRedrive;
  readonly #jobs: JobRedrive;

  constructor(
    deps: EventRedriveDependencies,
    private readonly failures: GroupFailures,
    private readonly settings: RedriveSettings,
  ) {
    this.#events = new EventRedrive(deps, failures.group);
    this.#jobs = new JobRedrive(failures, deps.batcher);
  }

  /** If a send fails, it rejects after the other dead letters have been closed and reported. */
  async send(letters: readonly DeadLetter[]): Promise<void> {
    if (letters.length === 0) return;
    const { ledger, deps } = this.failures;
    const [index, resolutions] = await Promise.all([ledger.letters.read(), ledger.resolutions.read()]);
    const outcomes = new Map<DeadLetter, Outcome>();
    let pending = letters.flatMap((letter) => {
      const decision = this.#examine(letter, index, resolutions);
      if ('message' in decision) return [decision];
      outcomes.set(letter, decision);
      return [];
    });
    const attempt = (): Promise<void> =>
      ledger.locking(
        index,
        pending.map(({ indexed }) => indexed),
        async (locks) => {
          const all = pending.map((candidate, at): Locked => ({ ...candidate, lock: locks[at]! }));
          pending = all.filter(({ lock }) => lock.status === 'busy');
          await this.#sendLocked(all, outcomes, (letter) => wasRedrivenSince(letter, index, resolutions));
        },
      );
    try {
      if (!this.settings.dryRun) await pollWhile(deps.clock, () => pending.length > 0, attempt);
    } finally {
      for (const letter of letters) {
        const outcome = outcomes.get(letter);
        if (outcome !== undefined) this.settings.onResult({ offset: letter.offset, ...outcome });
      }
    }
  }

  /** The checks that need no lock. */
  #examine(letter: DeadLetter, index: LetterIndex, resolutions: Resolutions): Candidate | Outcome {
    const { failures } = this;
    const { force, maxRedrives } = this.settings;
    if (letter.truncatedFromBytes !== undefined) return { outcome: 'quarantined', reason: 'it is truncated' };
    const destination = destinationOf(failures, letter);
    if (destination === undefined)
      return { outcome: 'invalid', reason: `its headers do not describe a message of ${failures.group}` };
    const indexed = indexedLetter(letter);
    const isExpired = (headerNumber(letter.headers, HEADER.expiresAt) ?? Infinity) <= failures.deps.clock.nowMs();
    if (!force) {
      if (letter.redrives >= maxRedrives)
        return { outcome: 'quarantined', reason: `it was redriven ${letter.redrives} times` };
      if (isExpired) return { outcome: 'expired', reason: 'its expiresAt has passed' };
      const newer = letter.headers.has(HEADER.jobId) ? newerJobOf(indexed, index, resolutions) : undefined;
      if (newer !== undefined)
        return { outcome: 'superseded', reason: `dead letter ${newer.offset} is a later job with the same id` };
    }
    return { letter, indexed, destination, message: redrivenMessage(failures.group, letter, !isExpired) };
  }

  async #sendLocked(
    all: readonly Locked[],
    outcomes: Map<DeadLetter, Outcome>,
    isStale: (letter: IndexedLetter) => boolean,
  ): Promise<void> {
    const byMessage = new Map<string, Locked>();
    const duplicates: Locked[] = [];
    for (const each of all) {
      const { letter, indexed, lock } = each;
      outcomes.delete(letter);
      if (lock.status !== 'locked') outcomes.set(letter, lock.status === 'busy' ? blocked(BUSY) : ALREADY_HANDLED);
      else if (isStale(indexed)) {
        lock.close('redriven');
        outcomes.set(letter, ALREADY_HANDLED);
      } else if (byMessage.has(indexed.identity)) duplicates.push(each);
      else byMessage.set(indexed.identity, each);
    }
    const jobs = [...byMessage.values()].filter(({ destination }) => destination.kind !== 'event');
    const events = [...byMessage.values()].filter(({ destination }) => destination.kind === 'event');
    const results = [...(await this.#jobs.send(jobs)), ...(await this.#events.send(events))];
    for (const [at, { letter, lock }] of [...jobs, ...events].entries()) {
      const result = results[at]!;
      if (result.status === 'rejected') continue;
      const sent = result.value ?? REDRIVEN;
      outcomes.set(letter, sent);
      if (sent.outcome === 'redriven') lock.close('redriven', letter.redrives + 1);
      if (sent.outcome === 'resolved') lock.close('redriven');
    }
    for (const { letter, indexed } of duplicates) {
      const first = outcomes.get(byMessage.get(indexed.identity)!.letter);
      if (first !== undefined) outcomes.set(letter, first === REDRIVEN ? ALREADY_HANDLED : first);
    }
    for (const result of results) if (result.status === 'rejected') throw result.reason;
  }
}

/** A message's older dead letters may be stored as open although its latest one was redriven. */
function wasRedrivenSince(letter: IndexedLetter, index: LetterIndex, resolutions: Resolutions): boolean {
  return resolutions.outcomeOf(index.ofSameMessage(letter).at(-1)!) === 'redriven';
}

/** Jobs with one id are often versions of one change, so the older one could undo the newer. */
function newerJobOf(letter: IndexedLetter, index: LetterIndex, resolutions: Resolutions): IndexedLetter | undefined {
  // A map keeps each job at the position of its first dead letter, with its latest one as the value.
  const jobs = [...new Map(index.withJobId(letter.jobId).map((each) => [each.identity, each])).values()];
  const newest = jobs.findLast(
    (each) => each.identity === letter.identity || resolutions.outcomeOf(each) !== 'discarded',
  );
  return newest?.identity === letter.identity ? undefined : newest;
}
