import type { JobSetInfo } from '@trunkline/job-store';

/** An item of output, or a checkpoint. */
export interface Mark {
  readonly token: number;
  readonly index: number;
}

/** What the workers did with one record. A member that is sent again after it has finished has a new record. */
export interface RecordHistory {
  latestToken: number;
  /** The items whose `emit` has reported them as stored. */
  readonly items: Mark[];
  /** The latest checkpoint that was confirmed. */
  checkpoint: Mark | undefined;
}

export interface LedgerSet {
  readonly name: string;
  readonly members: readonly string[];
  /** The members whose outcome a worker has sent. */
  readonly settled: Set<string>;
  /** The offsets of the seals that were leased. */
  readonly ends: Set<number>;
  isCancelled: boolean;
}

/** What the sender and the workers of the queue of sets observed, and the checks on it. */
export class SetLedger {
  readonly sets = new Map<string, LedgerSet>();
  readonly violations: string[] = [];
  readonly #records = new Map<number, RecordHistory>();
  isRecovering = false;

  historyOf(offset: number): RecordHistory {
    let history = this.#records.get(offset);
    if (history === undefined)
      this.#records.set(offset, (history = { latestToken: 0, items: [], checkpoint: undefined }));
    return history;
  }

  /** A lease starts from the latest confirmed checkpoint of the leases before it, or from a later one. */
  leased(offset: number, token: number, checkpoint: Mark | undefined): void {
    const history = this.historyOf(offset);
    history.latestToken = Math.max(history.latestToken, token);
    const confirmed = history.checkpoint;
    if (confirmed === undefined || confirmed.token > token || (checkpoint && compare(checkpoint, confirmed) >= 0))
      return;
    this.violations.push(
      `lost-checkpoint: lease ${token} got ${JSON.stringify(checkpoint)}, not ${JSON.stringify(confirmed)}`,
    );
  }

  ended({ name, members, settled, ends, isCancelled }: LedgerSet, offset: number): void {
    if (ends.add(offset).size > 1)
      this.violations.push(`set-ended-twice: ${name} has the ends ${[...ends].join(' and ')}`);
    const unfinished = isCancelled ? undefined : members.find((id) => !settled.has(id));
    if (unfinished !== undefined) this.violations.push(`set-ended-early: ${name} has ended before ${unfinished}`);
  }

  checkSet({ name, members, ends, isCancelled }: LedgerSet, info: JobSetInfo | undefined): void {
    const { completed = 0, failed = 0, cancelled = 0 } = info?.counts ?? {};
    const isRight =
      completed + failed + cancelled === members.length &&
      (isCancelled || (cancelled === 0 && failed === members.filter(fails).length));
    if (isRight && info?.state === 'ended' && ends.size === 1) return;
    this.violations.push(
      `wrong-set: ${name} has ${members.length} members and ${ends.size} ends: ${JSON.stringify(info)}`,
    );
  }

  /** Each lease's items are complete and in order, and none follows those of a later lease. */
  checkOutput(offset: number, output: readonly Mark[]): void {
    const isInOrder = output.every(({ token, index }, at) => {
      const previous = output[at - 1];
      return previous?.token === token ? index === previous.index + 1 : index === 0 && token > (previous?.token ?? 0);
    });
    const isComplete = this.historyOf(offset).items.every((item) => output.some((one) => compare(one, item) === 0));
    if (isInOrder && isComplete) return;
    this.violations.push(
      `${isInOrder ? 'lost' : 'unfenced'}-output: the job at offset ${offset} has ${JSON.stringify(output)}`,
    );
  }
}

export function fails(id: string): boolean {
  return id.endsWith('.2');
}

export function compare(left: Mark, right: Mark): number {
  return left.token - right.token || left.index - right.index;
}
