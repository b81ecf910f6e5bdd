import type { ShardLog, ShardRecord } from '@trunkline/broker-coordinator';

interface Append {
  readonly records: readonly ShardRecord[];
  readonly commit: () => void;
  readonly fail: (reason: Error) => void;
}

/**
 * An in-memory shard log. While `held` is set, appends wait for `commit` or `fail`. The test decides whether
 * uncommitted records survive a crash.
 */
export class MemoryShardLog implements ShardLog {
  records: ShardRecord[] = [];
  startOffset = 0;
  /** The record count of each append, in order. */
  readonly appends: number[] = [];
  readonly waiting: Append[] = [];
  held = false;
  /** If set, `append` throws it, as on a full disk. */
  appendError: Error | undefined;
  /** Thrown by the next read of the log. */
  readFailure: Error | undefined;
  /** Reading waits for this. */
  readGate: Promise<void> = Promise.resolve();
  /** The promise that `whenCommitted` returns. */
  commitGate: Promise<void> | undefined;

  get endOffset(): number {
    return this.startOffset + this.records.length;
  }

  append(records: readonly ShardRecord[]): Promise<void> {
    if (this.appendError !== undefined) throw this.appendError;
    this.records.push(...records);
    this.appends.push(records.length);
    if (!this.held) return Promise.resolve();
    return new Promise((commit, fail) => this.waiting.push({ records, commit, fail }));
  }

  async *readAll(): AsyncGenerator<readonly ShardRecord[]> {
    await this.readGate;
    if (this.readFailure !== undefined) throw this.readFailure;
    yield this.records.slice();
  }

  whenCommitted(): Promise<void> | undefined {
    return this.commitGate;
  }

  async advanceStart(offset: number): Promise<void> {
    this.records = this.records.slice(offset - this.startOffset);
    this.startOffset = offset;
  }

  /** Commits the oldest pending append. */
  commit(): void {
    this.waiting.shift()!.commit();
  }

  /** Fails the oldest pending append and removes its records. */
  fail(reason: Error): void {
    const { records, fail } = this.waiting.shift()!;
    this.records.splice(this.records.length - records.length, records.length);
    fail(reason);
  }
}
