import { expect } from '@jest/globals';
import { type Epoch, type Offset, silentLogger, utf8, type Uuid } from '@trunkline/kernel';
import { compression, crc32c } from '@trunkline/platform';
import { batchesIn, buildBatch, buildEndTransactionMarker, RecordBatch } from '@trunkline/kafka-records';
import { ManualClock, type SimDisk } from '@trunkline/test-support';
import { DEFAULT_LOG_CONFIG, PartitionLog } from '../src/index.js';
import type { ActiveProducer, FlushMode, LogConfig } from '../src/log.js';

const SEQUENCES = 0x8000_0000;

/** A batch that was appended. The list of these is the reference that the log is compared with. */
interface Sent {
  readonly base: number;
  readonly values: readonly string[];
  readonly producer?: { readonly id: bigint; readonly epoch: number; readonly sequence: number };
  readonly isTransactional?: boolean;
  /** A marker takes one offset, which `values` fills with a placeholder. */
  readonly marker?: 'COMMIT' | 'ABORT';
}

/** Producers from this number on write only transactions. */
export const FIRST_TRANSACTIONAL = 3;
const MARKER = '(marker)';

interface Transaction {
  readonly producerId: bigint;
  readonly firstOffset: number;
  end?: Sent;
}

export type Action =
  | { kind: 'append'; producer: number; count: number; size: number; bump: boolean }
  | { kind: 'retry'; producer: number; back: number }
  | { kind: 'end'; producer: number; marker: 'COMMIT' | 'ABORT'; bump: boolean }
  | { kind: 'read committed' }
  | { kind: 'ticks'; count: number }
  | { kind: 'flush' }
  | { kind: 'start'; percent: number }
  | { kind: 'retention' }
  | { kind: 'truncate'; percent: number }
  | { kind: 'checkpoint' }
  | { kind: 'mode'; mode: FlushMode }
  | { kind: 'restart'; how: 'clean' | 'kill' | 'crash' };

const CONFIG: LogConfig = {
  ...DEFAULT_LOG_CONFIG,
  segmentBytesMax: 2500,
  indexIntervalBytes: 300,
  retentionBytes: 6000,
  retentionMs: -1,
};

/** A log on a simulated disk, and an array of the batches that it must contain. */
export class Model {
  readonly clock = new ManualClock();
  sent: Sent[] = [];
  /** Offsets below this were reported durable, so they must survive any failure. */
  acked = 0;
  /** The bounds on the log's start offset. The lower one is durable. */
  startMin = 0;
  startMax = 0;
  log!: PartitionLog;
  #mode: FlushMode = 'group-commit';
  #next = 0;
  #truncating = false;
  readonly #producers = new Map<number, { epoch: number; sequence: number }>();

  constructor(readonly disk: SimDisk) {}

  get end(): number {
    const last = this.sent.at(-1);
    return last === undefined ? 0 : last.base + last.values.length;
  }

  async open(clean: boolean): Promise<void> {
    this.#truncating = false;
    const disk = this.disk.process();
    await disk.makeDir('/data');
    await disk.syncDir('/');
    this.log = await PartitionLog.open({
      disk,
      clock: this.clock,
      crc32c,
      compression,
      logger: silentLogger,
      dir: '/data/t-0',
      identity: { topic: 't', topicId: 'tttttttttttttttttttttt' as Uuid, partition: 0 },
      config: { ...CONFIG, flush: this.#mode },
      clean,
      tailBytesMax: 1500,
    });
    this.log.onDurable = (end) => {
      if (this.#mode === 'group-commit' && !this.#truncating) this.acked = Math.max(this.acked, end);
    };
  }

  async perform(action: Action): Promise<void> {
    switch (action.kind) {
      case 'append':
        return this.#append(action);
      case 'retry':
        return this.#retry(action.producer, action.back);
      case 'end':
        return this.#end(action);
      case 'read committed':
        return this.checkTransactions();
      case 'ticks':
        return ticks(action.count);
      case 'flush':
        this.acked = Math.max(this.acked, await this.log.flush());
        return;
      case 'start':
        return this.#advance(Math.floor((this.end * action.percent) / 100));
      case 'retention':
        this.startMax = this.log.endOffset;
        await this.log.applyRetention(this.clock.nowMs());
        this.startMin = this.startMax = this.log.startOffset;
        return;
      case 'truncate':
        return this.#truncate(Math.max(this.log.startOffset, Math.floor((this.end * action.percent) / 100)));
      case 'checkpoint':
        return this.log.checkpoint();
      case 'mode':
        this.#mode = action.mode;
        return this.log.reconfigure({ ...CONFIG, flush: action.mode });
      case 'restart':
        return this.restart(action.how);
    }
  }

  async restart(how: 'clean' | 'kill' | 'crash'): Promise<void> {
    if (how === 'clean') {
      await this.log.close();
      this.acked = this.end;
    }
    if (how === 'kill') this.disk.kill();
    if (how === 'crash') this.disk.crash();
    await this.open(how === 'clean');
    await this.check(how === 'clean');
  }

  /** Compares the log with the reference, then drops from the reference what did not survive. */
  async check(everything = false): Promise<void> {
    const { log } = this;
    expect(log.durableEnd).toBe(log.endOffset);
    expect(log.endOffset).toBeGreaterThanOrEqual(everything ? this.end : Math.max(this.acked, this.startMin));
    expect(log.startOffset).toBeGreaterThanOrEqual(this.startMin);
    expect(log.startOffset).toBeLessThanOrEqual(this.startMax);
    if (log.endOffset > log.startOffset) expect(log.endOffset).toBeLessThanOrEqual(this.end);
    this.sent = this.sent.filter(({ base }) => base < log.endOffset);
    await this.checkContent();
    this.checkProducers();
    await this.checkTransactions();
    this.acked = log.endOffset;
    this.startMin = log.startOffset;
    for (const [producer, state] of this.#producers) this.#rewind(producer, state);
  }

  async checkContent(): Promise<void> {
    const { startOffset, durableEnd } = this.log;
    const wanted = this.sent.flatMap(({ base, values }) => values.map((value, at) => `${base + at}:${value}`));
    const inRange = wanted.filter((line) => {
      const offset = Number(line.split(':', 1)[0]);
      return offset >= startOffset && offset < durableEnd;
    });
    for (const bytesMax of [1, 700, 1 << 20]) expect(await readAll(this.log, durableEnd, bytesMax)).toEqual(inRange);
  }

  checkProducers(): void {
    const wanted = new Map<bigint, ActiveProducer>();
    const open = this.#transactions().filter(({ end }) => end === undefined);
    for (const { producer, values, marker } of this.sent) {
      if (producer === undefined) continue;
      const before = wanted.get(producer.id);
      const sequenceBefore = before?.producerEpoch === producer.epoch ? before.lastSequence : -1;
      wanted.set(producer.id, {
        producerId: producer.id,
        producerEpoch: producer.epoch,
        lastSequence: marker ? sequenceBefore : (producer.sequence + values.length - 1) % SEQUENCES,
        lastTimestampMs: 1000,
        coordinatorEpoch: marker ? 7 : (before?.coordinatorEpoch ?? -1),
        currentTxnStartOffset: open.find(({ producerId }) => producerId === producer.id)?.firstOffset ?? -1,
      });
    }
    const byId = (left: ActiveProducer, right: ActiveProducer): number => Number(left.producerId - right.producerId);
    expect([...this.log.activeProducers()].sort(byId)).toEqual([...wanted.values()].sort(byId));
    for (const id of wanted.keys()) this.#checkRetries(id);
  }

  /** Compares the first unstable offset, and the aborted transactions of every read, with the reference. */
  async checkTransactions(): Promise<void> {
    const { log } = this;
    const all = this.#transactions();
    const watermark = log.durableEnd;
    const unstable = all.find(({ end }) => end === undefined || end.base >= watermark)?.firstOffset;
    expect(log.transactions.firstUnstableOffset(watermark)).toBe(unstable);
    const until = Math.min(watermark, unstable ?? watermark) as Offset;
    for (const bytesMax of [1, 1500]) {
      for (let at = log.startOffset; at < until;) {
        const { aborted, nextOffset } = await log.transactions.read(at, until, bytesMax, true);
        expect(nextOffset).toBeGreaterThan(at);
        const batches = this.sent.filter(({ base, values }) => base < nextOffset && base + values.length > at);
        const wanted = all
          .filter(({ firstOffset, end }) => end?.marker === 'ABORT' && end.base >= at && firstOffset < nextOffset)
          .map(({ producerId, firstOffset, end }) => ({ producerId, firstOffset, lastOffset: end!.base }));
        expect(aborted).toEqual(batches.some(({ isTransactional }) => isTransactional) ? wanted : []);
        at = nextOffset;
      }
    }
  }

  #transactions(): Transaction[] {
    const all: Transaction[] = [];
    for (const sent of this.sent) {
      if (sent.isTransactional !== true) continue;
      const producerId = sent.producer!.id;
      const open = all.find((each) => each.producerId === producerId && each.end === undefined);
      if (sent.marker === undefined && open === undefined) all.push({ producerId, firstOffset: sent.base });
      if (sent.marker !== undefined && open !== undefined) open.end = sent;
    }
    return all;
  }

  #end({ producer, marker, bump }: Extract<Action, { kind: 'end' }>): void {
    const state = this.#producers.get(producer);
    if (state === undefined) return;
    if (bump) Object.assign(state, { epoch: state.epoch + 1, sequence: 0 });
    const sent: Sent = {
      base: this.log.endOffset,
      values: [MARKER],
      // `#rewind` continues after this sequence, as it does for a batch of one record.
      producer: { id: BigInt(producer), epoch: state.epoch, sequence: state.sequence - 1 },
      isTransactional: true,
      marker,
    };
    this.log.appendAsLeader(this.#batchOf(sent), 0 as Epoch);
    this.sent.push(sent);
  }

  /** The last five batches are recognized as duplicates, with their original offsets. An older one is not. */
  #checkRetries(id: bigint): void {
    const all = this.sent.filter(({ producer }) => producer?.id === id);
    const { epoch } = all.at(-1)!.producer!;
    const ownBatches = all.filter(({ producer, marker }) => producer!.epoch === epoch && !marker);
    for (const sent of ownBatches.slice(-5)) {
      const info = this.log.appendAsLeader(this.#batchOf(sent), 0 as Epoch);
      expect(info).toMatchObject({ duplicate: true, baseOffset: sent.base });
    }
    const older = ownBatches.at(-6);
    if (older !== undefined) {
      expect(() => this.log.appendAsLeader(this.#batchOf(older), 0 as Epoch)).toThrow('OUT_OF_ORDER_SEQUENCE_NUMBER');
    }
  }

  #append({ producer, count, size, bump }: Extract<Action, { kind: 'append' }>): void {
    const values = Array.from({ length: count }, () => `${this.#next++}`.padEnd(size, 'x'));
    let state = this.#producers.get(producer);
    if (producer > 0 && state === undefined)
      this.#producers.set(producer, (state = { epoch: 0, sequence: 0x7fff_fffa }));
    if (state !== undefined && bump) Object.assign(state, { epoch: state.epoch + 1, sequence: 0 });
    const sent: Sent = {
      base: this.log.endOffset,
      values,
      ...(state && { producer: { id: BigInt(producer), epoch: state.epoch, sequence: state.sequence } }),
      isTransactional: producer >= FIRST_TRANSACTIONAL,
    };
    expect(this.log.appendAsLeader(this.#batchOf(sent), 0 as Epoch)).toMatchObject({
      duplicate: false,
      baseOffset: sent.base,
    });
    if (state !== undefined) state.sequence = (state.sequence + count) % SEQUENCES;
    this.sent.push(sent);
  }

  #retry(producer: number, back: number): void {
    const ownBatches = this.sent.filter((sent) => sent.producer?.id === BigInt(producer));
    const sent = ownBatches.filter(({ marker }) => !marker).at(-1 - (back % 5));
    if (sent === undefined || sent.producer!.epoch !== ownBatches.at(-1)!.producer!.epoch) return;
    const info = this.log.appendAsLeader(this.#batchOf(sent), 0 as Epoch);
    expect(info).toMatchObject({ duplicate: true, baseOffset: sent.base });
  }

  async #advance(to: number): Promise<void> {
    if (to < this.log.startOffset || to > this.log.endOffset) return;
    this.startMax = Math.max(this.startMax, to);
    await this.log.advanceStartOffset(to as Offset);
    this.startMin = Math.max(this.startMin, to);
  }

  async #truncate(to: number): Promise<void> {
    // Until the truncation resolves, a crash may leave either end offset.
    const keeps = this.sent.findLast(({ base }) => base <= to)?.base ?? 0;
    this.acked = Math.min(this.acked, keeps);
    this.startMin = Math.min(this.startMin, keeps); // The start offset may be inside the removed batch.
    this.#truncating = true;
    await this.log.truncateTo(to as Offset);
    this.#truncating = false;
    expect(this.log.endOffset).toBeLessThanOrEqual(to);
    this.sent = this.sent.filter(({ base }) => base < this.log.endOffset);
    expect(this.log.endOffset).toBe(Math.max(this.end, this.log.startOffset));
    this.acked = this.log.endOffset;
    this.startMin = Math.min(this.startMin, this.log.startOffset);
    for (const [producer, state] of this.#producers) this.#rewind(producer, state);
    this.checkProducers();
    await this.checkTransactions();
  }

  /** Continues a producer's sequence after its last surviving batch. */
  #rewind(producer: number, state: { epoch: number; sequence: number }): void {
    const last = this.sent.findLast((sent) => sent.producer?.id === BigInt(producer));
    if (last === undefined) this.#producers.delete(producer);
    else {
      state.epoch = last.producer!.epoch;
      state.sequence = (last.producer!.sequence + last.values.length) % SEQUENCES;
    }
  }

  #batchOf({ values, producer, isTransactional = false, marker }: Sent): RecordBatch {
    if (marker !== undefined) {
      const options = { crc32c, producerId: producer!.id, producerEpoch: producer!.epoch };
      return RecordBatch.parse(buildEndTransactionMarker({ type: marker, coordinatorEpoch: 7 }, 1000, options));
    }
    const records = values.map((value) => ({ value: utf8(value), timestampMs: 1000 }));
    const options = producer && {
      producerId: producer.id,
      producerEpoch: producer.epoch,
      baseSequence: producer.sequence,
    };
    return RecordBatch.parse(buildBatch(records, { crc32c, isTransactional, ...options }));
  }
}

async function readAll(log: PartitionLog, end: Offset, bytesMax: number): Promise<string[]> {
  const lines: string[] = [];
  for (let at = log.startOffset; at < end;) {
    const { chunks, nextOffset, sizeBytes } = await log.read(at, end, bytesMax, true);
    expect(nextOffset).toBeGreaterThan(at);
    let bytes = 0;
    for (const chunk of chunks) {
      bytes += chunk.byteLength;
      for (const batch of batchesIn(chunk)) {
        expect(batch.checksumHolds(crc32c)).toBe(true);
        for (const { offset, value } of batch.records()) {
          if (offset >= at) lines.push(`${offset}:${batch.isControl ? MARKER : Buffer.from(value!).toString()}`);
        }
      }
    }
    expect(bytes).toBe(sizeBytes);
    at = nextOffset;
  }
  return lines;
}

async function ticks(count: number): Promise<void> {
  for (let tick = 0; tick < count; tick++) await Promise.resolve();
}
