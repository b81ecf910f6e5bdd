import { describe, expect, it } from '@jest/globals';
import { ApiError, type Uuid } from '@trunkline/kernel';
import { packOffsets, unpackOffsets, unpackRanges } from '@trunkline/protocol';
import fc from 'fast-check';
import { shareStateCodec } from '../../share/share-state-codec.js';
import { type ShareStateOperation, ShareStateShard, type ShareStateView } from '../../share/share-state-shard.js';
import type { ShardRecord } from '../../state-machine.js';
import { encodeEntries, replayEntries } from './journal-entries.js';
import { JournalWriter } from './journal-writer.js';
import { NO_KEY } from './key-scheduler.js';
import type { LeaseMember } from './lease-members.js';
import { LeasePartition } from './lease-partition.js';

const KEY = { groupId: 'g', topicId: 'AAAAAAAAAAAAAAAAAAAAAQ' as Uuid, partition: 0 };
const LEASE_MS = 100;
const EMPTY = { startOffset: 0, finished: [], details: [], leases: [] };
const at = (ms: number) => ({ wallMs: ms, monotonicMs: ms });
const attachment = (memberId: string, attachEpoch = 0, connectionId = 1) => {
  return { memberId, clientHost: '/h', leaseMs: LEASE_MS, attachEpoch, connectionId, disconnectGraceMs: 10 };
};

/** A share coordinator with its log, through the real codec. */
class Coordinator {
  log: ShardRecord[] = [];
  shard = Coordinator.#empty();

  static #empty() {
    return new ShareStateShard({ partitionCount: () => 1, memoryUsage: () => 0 });
  }

  send(operation: ShareStateOperation): ShareStateView {
    let result!: ShareStateView | ApiError;
    const step = this.shard.decide({ key: KEY, operation, reply: (value) => (result = value) }, at(0));
    for (const record of step.records) {
      this.log.push(shareStateCodec.encode(record));
      this.shard.replay(record);
    }
    step.replies.forEach((reply) => reply());
    if (result instanceof ApiError) throw result;
    return result;
  }

  /** Writes the first records of a snapshot, or all of it, and loads the shard from its log. */
  failOver(snapshotRecords: number): void {
    const snapshot = Array.from(this.shard.snapshot(), (record) => shareStateCodec.encode(record));
    this.log = snapshotRecords >= snapshot.length ? snapshot : [...this.log, ...snapshot.slice(0, snapshotRecords)];
    this.shard = Coordinator.#empty();
    for (const record of this.log) this.shard.replay(shareStateCodec.decode(record)!);
  }

  open(leaderEpoch: number, nowMs: number) {
    const { stateEpoch, startOffset, page } = this.send({ kind: 'open-journal', leaderEpoch });
    const stored = { startOffset, ...replayEntries(page!.entries, startOffset, Infinity) };
    const writer = new JournalWriter({ stateEpoch, leaderEpoch, writer: page!.writer }, page!.entries, 1_500);
    return { partition: new LeasePartition(stored, at(nowMs)), writer };
  }
}

interface ModelRecord {
  isFinished: boolean;
  owner: string;
  dueMs: number;
  lostCount: number;
  state: number | undefined;
}

/** Runs commands on a partition and on a naive model of it, and compares every result. */
class Comparison {
  readonly coordinator = new Coordinator();
  /** The key of each offset; undefined for a gap. */
  readonly keys: (number | undefined)[] = [];
  model: ModelRecord[] = [];
  stored: ModelRecord[] = [];
  readonly members = new Map<string, LeaseMember>();
  deadlines = new Map<string, number>();
  nowMs = 1;
  epoch = 0;
  logStart = 0;
  leader: ReturnType<Coordinator['open']>;

  constructor() {
    this.coordinator.send({ kind: 'initialize', stateEpoch: 1, startOffset: 0 });
    this.leader = this.coordinator.open(0, this.nowMs);
  }

  get partition() {
    return this.leader.partition;
  }

  produce(keys: readonly (number | undefined)[]): void {
    for (const key of keys) {
      this.keys.push(key);
      for (const list of [this.model, this.stored]) {
        list.push({ isFinished: key === undefined, owner: '', dueMs: 0, lostCount: 0, state: undefined });
      }
    }
  }

  scan(count: number): void {
    const end = Math.min(this.keys.length, this.partition.scanOffset + count);
    for (let offset = this.partition.scanOffset; offset < end; offset++) {
      if (this.keys[offset] !== undefined) this.partition.index(offset, this.keys[offset]!);
    }
    this.partition.skipTo(end);
  }

  heldBy(id: string): number[] {
    return [...this.model.keys()].filter((offset) => this.model[offset]!.owner === id);
  }

  /** `forgotten` leases stand for a response that was lost. */
  attach(id: string, forgotten = 0): LeaseMember {
    const held = this.heldBy(id);
    for (const offset of held.splice(Math.max(0, held.length - forgotten))) this.model[offset]!.owner = '';
    const member = this.partition.attach(attachment(id, ++this.epoch), held, this.nowMs);
    this.members.set(id, member);
    this.deadlines.set(id, this.nowMs + LEASE_MS);
    return member;
  }

  isEligible(offset: number, run: readonly number[]): boolean {
    const { isFinished, owner, dueMs } = this.model[offset]!;
    if (isFinished || owner !== '' || dueMs > this.nowMs) return false;
    const key = this.keys[offset];
    const blocks = (other: ModelRecord, index: number) =>
      this.keys[index] === key && !other.isFinished && !run.includes(index) && (index < offset || other.owner !== '');
    return key === NO_KEY || !this.model.some(blocks);
  }

  acquire(id: string, count: number, runMax: number): void {
    const run: number[] = [];
    for (const { offset, lostCount, state } of this.partition.acquire(
      this.members.get(id) ?? this.attach(id),
      count,
      runMax,
    )) {
      const expected = this.model[offset]!;
      const actual = [offset, this.isEligible(offset, run), lostCount, state?.[0]];
      expect(actual).toEqual([offset, true, expected.lostCount, expected.state]);
      expected.owner = id;
      run.push(offset);
      const key = this.keys[offset];
      if (key !== NO_KEY && run.filter((one) => this.keys[one] === key).length > runMax)
        throw new Error('a run is too long');
    }
    if (run.length > count) throw new Error('too many records');
    if (run.length === count || this.partition.isRecovering) return;
    const idle = [...this.model.keys()].filter((one) => one < this.partition.scanOffset && this.isEligible(one, []));
    expect(idle).toEqual([]);
  }

  /** Mostly acknowledges a record that the member holds, and sometimes any other. */
  acknowledge(id: string, kind: string, choice: number, delayMs: number): void {
    const member = this.members.get(id) ?? this.attach(id);
    const held = this.heldBy(id);
    const offset = choice % 8 === 7 || held.length === 0 ? choice : held[choice % held.length]!;
    const record = this.model[offset];
    const state = choice % 2 === 0 ? Uint8Array.of(choice) : null;
    const dueMs = delayMs && this.nowMs + delayMs;
    const { partition } = this;
    let applied: boolean;
    if (kind === 'release') applied = partition.release(member, offset, dueMs, state);
    else applied = kind === 'accept' ? partition.accept(member, offset) : partition.giveBack(member, offset);
    expect(applied).toBe(record?.owner === id);
    if (record === undefined || !applied) return;
    record.owner = '';
    record.isFinished = kind === 'accept';
    if (kind === 'release') Object.assign(record, { dueMs, lostCount: 0, state: state?.[0] ?? record.state });
  }

  wait(ms: number): void {
    this.partition.tick(at((this.nowMs += ms)));
    for (const [id, deadlineMs] of this.deadlines) {
      if (deadlineMs > this.nowMs) continue;
      for (const record of this.model) {
        if (record.owner === id) Object.assign(record, { owner: '', lostCount: record.lostCount + 1 });
      }
      this.deadlines.delete(id);
      this.members.delete(id);
    }
  }

  deleteRecords(count: number): void {
    const logStart = Math.min(this.keys.length, this.logStart + count);
    if (logStart === this.logStart) return;
    this.logStart = logStart;
    // A restored lease that the scan has not reached ends with its record. An indexed one stays with its member.
    const { scanOffset } = this.partition;
    this.partition.advanceLogStart(logStart);
    this.model.slice(0, logStart).forEach((record, offset) => {
      if (record.owner === '' || offset >= scanOffset) Object.assign(record, { isFinished: true, owner: '' });
    });
    this.store(Infinity);
  }

  /** Sends the first `count` appends, each of them twice. */
  store(count: number): void {
    const appends = this.leader.writer.takeAppends(this.partition).slice(0, count);
    for (const append of appends.flatMap((one) => [one, one]))
      this.coordinator.send({ kind: 'append-journal', ...append });
    if (appends.length > 0) this.stored = structuredClone(this.model);
  }

  crash(storedAppends: number, snapshotRecords: number): void {
    this.store(storedAppends);
    this.coordinator.failOver(snapshotRecords);
    const zombie = this.leader;
    this.leader = this.coordinator.open(++this.epoch, this.nowMs);
    const [late] = zombie.writer.takeAppends(zombie.partition);
    expect(() => this.coordinator.send({ kind: 'append-journal', ...late! })).toThrow(/FENCED/);
    this.model = structuredClone(this.stored);
    this.partition.advanceLogStart(this.logStart);
    for (const record of this.model.slice(0, this.logStart)) Object.assign(record, { isFinished: true, owner: '' });
    this.members.clear();
    this.deadlines = new Map(this.model.map(({ owner }) => [owner, this.nowMs + LEASE_MS]));
    this.deadlines.delete('');
  }

  /** Every record that is left can be finished, and then nothing remains. */
  drain(): void {
    this.scan(Infinity);
    this.wait(1_000);
    const { finishedTotal, startOffset } = this.partition;
    expect(finishedTotal).toBe(this.model.filter(({ isFinished }) => isFinished).length);
    expect(startOffset).toBe([...this.model, { isFinished: false }].findIndex(({ isFinished }) => !isFinished));
    while (this.model.some(({ isFinished }) => !isFinished)) {
      this.acquire('a', 50, 5);
      for (const _ of this.heldBy('a')) this.acknowledge('a', 'accept', 0, 0);
    }
    this.crash(Infinity, Infinity);
    expect([this.partition.startOffset, this.partition.leasedCount]).toEqual([this.keys.length, 0]);
  }
}

type Command = readonly [name: keyof Comparison, ...unknown[]];

function commands(): fc.Arbitrary<Command[]> {
  const id = fc.constantFrom('a', 'b', 'c');
  const command = (weight: number, name: keyof Comparison, ...args: fc.Arbitrary<unknown>[]) => {
    return { weight, arbitrary: fc.tuple(fc.constant(name), ...args) as fc.Arbitrary<Command> };
  };
  const any = fc.oneof(
    command(4, 'produce', fc.array(fc.constantFrom(0, 0, 0, 1, 1, 2, NO_KEY, NO_KEY, undefined), { maxLength: 12 })),
    command(6, 'scan', fc.constantFrom(1, 2, 5, 100)),
    command(8, 'acquire', id, fc.integer({ min: 1, max: 8 }), fc.integer({ min: 1, max: 4 })),
    command(
      14,
      'acknowledge',
      id,
      fc.constantFrom('accept', 'accept', 'release', 'giveBack'),
      fc.nat(40),
      fc.constantFrom(0, 30, 500),
    ),
    command(2, 'attach', id, fc.nat(2)),
    command(2, 'wait', fc.constantFrom(10, 40, 100)),
    command(4, 'store', fc.constant(Infinity)),
    command(2, 'crash', fc.nat(2), fc.nat(6)),
    command(1, 'deleteRecords', fc.nat(3)),
  );
  return fc.array(any, { maxLength: 150, size: 'max' });
}

function partitionOf(keys: readonly number[]) {
  const partition = new LeasePartition(EMPTY, at(0));
  keys.forEach((key, offset) => partition.index(offset, key));
  const member = partition.attach(attachment('a'), [], 0);
  const take = (count: number, runMax = 1) => partition.acquire(member, count, runMax).map(({ offset }) => offset);
  return { partition, member, take };
}

describe('a lease partition', () => {
  it('behaves like its model through crashes, partial writes, repeated writes and snapshots', () => {
    const seed = Number(process.env['SHARE_SEED'] ?? 19);
    const property = fc.property(commands(), (script) => {
      const comparison = new Comparison();
      for (const [name, ...args] of script) Reflect.apply(comparison[name] as () => void, comparison, args);
      comparison.drain();
    });
    fc.assert(property, { seed, numRuns: Number(process.env['SHARE_RUNS'] ?? 60) });
  });

  it('lets keys take turns, and puts a run that came back untouched first', () => {
    const { partition, member, take } = partitionOf([0, 0, 0, 0, 1, 1, 2]);
    const order = Array.from({ length: 4 }, () => take(1).filter((offset) => partition.accept(member, offset)));
    expect(order.flat()).toEqual([0, 4, 6, 1]);
    partition.giveBack(member, take(1)[0]!);
    expect(take(5, 5)).toEqual([5, 2, 3]);
  });

  it('ends unordered leases after the grace period of a closed connection, and fences earlier attachments', () => {
    const { partition, take } = partitionOf([NO_KEY]);
    take(1);
    partition.members.disconnected(1, 0);
    partition.tick(at(9));
    partition.attach(attachment('a', 1, 2), [0], 9);
    expect(() => partition.members.renew('a', 0, 1, 9)).toThrow(/FENCED_MEMBER_EPOCH/);
    expect(() => partition.attach(attachment('a', 0), [], 9)).toThrow(/FENCED_MEMBER_EPOCH/);
    partition.members.disconnected(2, 20);
    partition.tick(at(29));
    expect(partition.leasedCount).toBe(1);
    partition.tick(at(30));
    expect(partition.acquire(partition.attach(attachment('b'), [], 30), 1, 1)).toMatchObject([{ lostCount: 1 }]);
  });

  it('keeps the keys of a disconnected member closed until its lease ends', () => {
    const { partition, take } = partitionOf([0, NO_KEY, 0]);
    take(2);
    partition.members.disconnected(1, 0);
    const other = partition.attach(attachment('b', 0, 2), [], LEASE_MS / 2);
    const takeAt = (ms: number) => (partition.tick(at(ms)), partition.acquire(other, 5, 1).map(({ offset }) => offset));
    expect({ early: takeAt(LEASE_MS - 1), late: takeAt(LEASE_MS) }).toEqual({ early: [1], late: [0] });
    expect(partition.members.size).toBe(1);
  });

  it('keeps its journal and memory small while one record stays unfinished', () => {
    const coordinator = new Coordinator();
    coordinator.send({ kind: 'initialize', stateEpoch: 1, startOffset: 0 });
    const { partition, writer } = coordinator.open(0, 0);
    const member = partition.attach(attachment('a'), [], 0);
    for (let offset = 0; offset < 10_000; offset++) {
      partition.index(offset, offset);
      if (offset % 50 !== 49) continue;
      for (const record of partition.acquire(member, 50, 1))
        if (record.offset > 0) partition.accept(member, record.offset);
      for (const append of writer.takeAppends(partition)) coordinator.send({ kind: 'append-journal', ...append });
    }
    expect(partition.sizeBytes + coordinator.shard.sizeBytes).toBeLessThan(5_000);
    expect(coordinator.send({ kind: 'summarize' })).toMatchObject({ startOffset: 0, deliveryCompleteCount: 9_999 });
  });
});

describe('a lease journal', () => {
  it('splits large changes into entries that replay to the same state', () => {
    const finished = Array.from({ length: 60_000 }, (_, index) => 1_000 + index);
    const details = Array.from({ length: 400 }, (_, offset) => ({
      offset,
      dueMs: 5,
      lostCount: 1,
      state: new Uint8Array(1_000),
    }));
    const entries = encodeEntries({ finished, details, leases: [] });
    expect(entries.length).toBeGreaterThan(2);
    const replayed = replayEntries(entries, 0, Infinity);
    expect(replayed.finished.join()).toBe(finished.join());
    expect(replayed.details.map(({ offset, state }) => offset + state!.length)).toEqual(
      details.map(({ offset }) => offset + 1_000),
    );
  });

  it('takes over the progress of plain share consumers and locks them out, until the offsets are reset', () => {
    const coordinator = new Coordinator();
    coordinator.send({ kind: 'initialize', stateEpoch: 1, startOffset: 0 });
    const stateBatches = [{ firstOffset: 2, lastOffset: 3, deliveryState: 2, deliveryCount: 1 }];
    coordinator.send({
      kind: 'write',
      stateEpoch: 1,
      leaderEpoch: 0,
      startOffset: 1,
      deliveryCompleteCount: 2,
      stateBatches,
    });
    expect(coordinator.open(0, 0).partition).toMatchObject({ startOffset: 1, finishedTotal: 3 });
    expect(() => coordinator.send({ kind: 'read', leaderEpoch: 0 })).toThrow(/plain share consumers/);
    coordinator.send({ kind: 'initialize', stateEpoch: 2, startOffset: 0 });
    expect(coordinator.send({ kind: 'read', leaderEpoch: 0 })).toMatchObject({ startOffset: 0, stateBatches: [] });
  });

  it('packs offsets, and rejects malformed ones', () => {
    expect(unpackOffsets(packOffsets([2 ** 52, 0, 300, 1]), 4)).toEqual([0, 1, 300, 2 ** 52]);
    expect(() => unpackOffsets(Uint8Array.of(0, 5), 4)).toThrow(/more than 4/);
    for (const bytes of [[1], [1, 128], [1, 0]])
      expect(() => unpackRanges(Uint8Array.from(bytes))).toThrow(/INVALID_REQUEST/);
  });
});
