import { describe, expect, it } from '@jest/globals';
import { ApiError, type Uuid } from '@trunkline/kernel';
import * as fc from 'fast-check';
import { ACKNOWLEDGE_TYPE, parseAcknowledgements } from './acknowledgements.js';
import { offsetOrderSelector } from './record-selector.js';
import { SharePartition } from './share-partition.js';
import { shareStateCodec } from './share-state-codec.js';
import { type ShareStateOperation, ShareStateShard, type ShareStateView } from './share-state-shard.js';

const CONFIG = { lockDurationMs: 100, deliveryCountLimit: 5, recordLocksMax: 20 };
const STATES = ['available', 'acquired', 'acknowledged', '', 'archived'];
const BATCH = 5;

/** Acquires from a log whose batches have five records. */
function fetch(partition: SharePartition, member: string, recordsMax: number, isExact: boolean, nowMs: number) {
  const from = offsetOrderSelector.nextOffset(partition);
  if (from === undefined) return [];
  const base = from - (from % BATCH);
  const batches = Array.from({ length: 8 }, (_, at) => ({
    baseOffset: base + at * BATCH,
    lastOffset: base + at * BATCH + BATCH - 1,
  }));
  const ranges = offsetOrderSelector.select(partition, batches, { recordsMax, isExact, batchSize: 500 });
  for (const { first, last } of ranges) partition.acquire(member, first, last, nowMs);
  return ranges;
}

/** Runs one command a line, and returns the state after each. */
function play(script: string): string[] {
  const partition = new SharePartition({ startOffset: 0, stateBatches: [] }, CONFIG);
  let nowMs = 0;
  return script.split(/\s*[\n;]\s*/).map((line) => {
    const [command = '', member = '', one = '', other = one] = line.split(' ');
    try {
      if (command === 'fetch' || command === 'take') fetch(partition, member, Number(one), command === 'take', nowMs);
      else if (command === 'at') partition.expireLocks((nowMs = Number(member)));
      else if (command === 'sleep') nowMs += Number(member);
      else if (command === 'close') partition.releaseMember(member);
      else if (command === 'log-start') partition.advanceLogStart(Number(member));
      else if (command === 'skip') partition.skip(Number(member), Number(one));
      else {
        const type = ACKNOWLEDGE_TYPE[command as keyof typeof ACKNOWLEDGE_TYPE];
        partition.acknowledge(member, [{ first: Number(one), last: Number(other), type }], nowMs);
      }
    } catch (reason) {
      if (!(reason instanceof ApiError)) throw reason;
      return reason.code;
    }
    const runs = partition.runs.map(
      (run) => `${run.first}-${run.last} ${run.owner || STATES[run.state]} x${run.deliveryCount}`,
    );
    return [`start ${partition.startOffset}`, ...runs].join(', ');
  });
}

describe('a share partition', () => {
  it.each([
    ['completes a batch', 'fetch a 2', 'start 0, 0-4 a x1'],
    ['splits a batch at a record limit', 'take a 2; take b 4', 'start 0, 0-1 a x1, 2-5 b x1'],
    [
      'moves its start over finished records only',
      'fetch a 5; accept a 0; reject a 1; accept a 3 4',
      'start 2, 2-2 a x1, 3-4 acknowledged x1',
    ],
    [
      'redelivers released records first',
      'take a 3; release a 1; take b 2',
      'start 0, 0-0 a x1, 1-1 b x2, 2-2 a x1, 3-3 b x1',
    ],
    ['expires each lock at its own time', 'take a 1; at 50; take b 1; at 100', 'start 0, 0-0 available x1, 1-1 b x1'],
    ['restarts a renewed lock', 'take a 2; at 90; renew a 1; at 189', 'start 0, 0-0 available x1, 1-1 a x1'],
    ['fences a member whose timer has not fired yet', 'take a 1; sleep 100; accept a 0', 'INVALID_RECORD_STATE'],
    ['fences a member whose record another holds', 'take a 1; at 100; take b 1; renew a 0', 'INVALID_RECORD_STATE'],
    [
      'fences a member whose record another has finished',
      'take a 1; at 100; take b 1; accept b 0; accept a 0',
      'INVALID_RECORD_STATE',
    ],
    [
      'applies nothing of a rejected acknowledgement',
      'take a 1; take b 1; accept a 0 1; at 1',
      'start 0, 0-0 a x1, 1-1 b x1',
    ],
    [
      'releases only the records of a member that closes',
      'take a 1; take b 1; close a',
      'start 0, 0-0 available x1, 1-1 b x1',
    ],
    [
      'delivers nothing beyond its window',
      'take a 99; accept a 1 19; take b 1',
      'start 0, 0-0 a x1, 1-19 acknowledged x1',
    ],
    ['archives a record at the delivery limit', `${'take a 1; close a; '.repeat(4)}take a 1; at 100`, 'start 1'],
    [
      'isolates records that keep failing',
      `${'fetch a 5; close a; '.repeat(3)}fetch a 5; close a; fetch a 5`,
      'start 0, 0-0 a x5, 1-1 available x4, 2-4 available x3',
    ],
    [
      'follows the log start, and ignores late acknowledgements',
      'take a 4; log-start 2; accept a 0 2',
      'start 3, 3-3 a x1',
    ],
    [
      'skips a gap of any size in one step',
      'take a 1; skip 0 4000000000',
      'start 0, 0-0 a x1, 1-4000000000 archived x0',
    ],
  ])('%s', (_name, script, expected) => {
    expect(play(script).at(-1)).toBe(expected);
  });

  it('converts per-offset acknowledgements to ranges', () => {
    const batches = [
      { firstOffset: 4n, lastOffset: 7n, acknowledgeTypes: [1, 1, 2, 1] },
      { firstOffset: 9n, lastOffset: 99n, acknowledgeTypes: [3] },
    ];
    expect(parseAcknowledgements(batches, false).map(Object.values)).toEqual([
      [4, 5, 1],
      [6, 6, 2],
      [7, 7, 1],
      [9, 99, 3],
    ]);
  });
});

const KEY = { groupId: 'g', topicId: 'BBBBBBBBBBBBBBBBBBBBBA' as Uuid, partition: 0 };
const NOW = { wallMs: 0, monotonicMs: 0 };

/** A share coordinator whose records pass through the codec. */
class Coordinator {
  partitionCount: number | undefined = 1;
  usage = 0;
  shard = this.#create();

  send(operation: ShareStateOperation, key = KEY): ShareStateView {
    let result: unknown;
    const { records, replies } = this.shard.decide({ key, operation, reply: (value) => (result = value) }, NOW);
    for (const record of records) this.shard.replay(shareStateCodec.decode(shareStateCodec.encode(record))!);
    for (const reply of replies) reply();
    if (result instanceof ApiError) throw result;
    return result as ShareStateView;
  }

  reloadFromSnapshot(): void {
    const records = [...this.shard.snapshot()].map((record) => shareStateCodec.encode(record));
    this.shard = this.#create();
    for (const record of records) this.shard.replay(shareStateCodec.decode(record)!);
  }

  #create() {
    return new ShareStateShard({ partitionCount: () => this.partitionCount, memoryUsage: () => this.usage });
  }
}

describe('the share coordinator', () => {
  const write = (fields = {}) =>
    ({
      kind: 'write',
      stateEpoch: 1,
      leaderEpoch: 0,
      startOffset: 3,
      deliveryCompleteCount: 0,
      stateBatches: [],
      ...fields,
    }) as const;
  const batch = (firstOffset: number, lastOffset: number) => ({
    firstOffset,
    lastOffset,
    deliveryState: 2,
    deliveryCount: 1,
  });
  const initialized = () => {
    const coordinator = new Coordinator();
    coordinator.send({ kind: 'initialize', stateEpoch: 1, startOffset: 0 });
    return coordinator;
  };

  it('fences an old leader, and a leader from before a reset', () => {
    const coordinator = initialized();
    coordinator.send({ kind: 'read', leaderEpoch: 2 });
    expect(() => coordinator.send(write({ leaderEpoch: 1 }))).toThrow('FENCED_LEADER_EPOCH');
    expect(() => coordinator.send({ kind: 'read', leaderEpoch: 1 })).toThrow('FENCED_LEADER_EPOCH');
    coordinator.send({ kind: 'initialize', stateEpoch: 2, startOffset: 0 });
    expect(() => coordinator.send(write({ leaderEpoch: 2 }))).toThrow('FENCED_STATE_EPOCH');
    expect(() => coordinator.send({ kind: 'initialize', stateEpoch: 1, startOffset: 0 })).toThrow('FENCED_STATE_EPOCH');
  });

  it('keeps progress when an initialization is repeated', () => {
    const coordinator = initialized();
    coordinator.send(write());
    coordinator.send({ kind: 'initialize', stateEpoch: 1, startOffset: 0 });
    expect(coordinator.send({ kind: 'summarize' }).startOffset).toBe(3);
  });

  it('rejects invalid batches and growth past its memory, but not progress', () => {
    const coordinator = initialized();
    expect(() => coordinator.send(write({ stateBatches: [batch(5, 6), batch(6, 7)] }))).toThrow('INVALID_REQUEST');
    coordinator.send(write({ stateBatches: [batch(5, 5)] }));
    coordinator.usage = 1;
    expect(() => coordinator.send(write({ stateBatches: [batch(7, 7)] }))).toThrow('POLICY_VIOLATION');
    expect(() =>
      coordinator.send({ kind: 'initialize', stateEpoch: 1, startOffset: 0 }, { ...KEY, groupId: 'h' }),
    ).toThrow('POLICY_VIOLATION');
    coordinator.send(write({ stateBatches: [batch(6, 9)] }));
    expect(coordinator.send({ kind: 'summarize' }).stateBatches).toEqual([batch(5, 9)]);
  });

  it('sweeps the state of deleted topics', () => {
    const coordinator = initialized();
    coordinator.shard.loaded(NOW);
    const sweep = () => coordinator.shard.due({ wallMs: 0, monotonicMs: coordinator.shard.nextDueMs()! });
    expect(sweep()).toEqual([]);
    coordinator.partitionCount = undefined;
    for (const { operation } of sweep()) coordinator.send(operation);
    expect([coordinator.shard.entries, coordinator.shard.sizeBytes]).toEqual([0, 0]);
  });
});

/** What a plain per-record implementation knows about a record. */
interface ModelRecord {
  count: number;
  isDone: boolean;
  lock?: { member: string; untilMs: number } | undefined;
}

/** A share partition and its coordinator beside the model. */
class Comparison {
  readonly coordinator = new Coordinator();
  readonly writes: ShareStateOperation[] = [];
  partition = new SharePartition({ startOffset: 0, stateBatches: [] }, CONFIG);
  model: ModelRecord[] = [];
  /** The model as of the last write. */
  durable: ModelRecord[] = [];
  nowMs = 0;
  leaderEpoch = 0;

  constructor() {
    this.coordinator.send({ kind: 'initialize', stateEpoch: 1, startOffset: 0 });
  }

  record(offset: number): ModelRecord {
    while (this.model.length <= offset) this.model.push({ count: 0, isDone: false });
    return this.model[offset]!;
  }

  release(matches: (lock: NonNullable<ModelRecord['lock']>) => boolean): void {
    for (const record of this.model) if (record.lock && matches(record.lock)) this.unlock(record, false);
  }

  unlock(record: ModelRecord, isDone: boolean): void {
    record.lock = undefined;
    record.isDone = isDone || record.count >= CONFIG.deliveryCountLimit;
  }

  fetch(member: string, count: number, isExact: boolean): void {
    const ranges = fetch(this.partition, member, count, isExact, this.nowMs);
    const waiting = this.model.findIndex(({ count: deliveries, isDone, lock }) => deliveries > 0 && !isDone && !lock);
    if (waiting >= 0 && !(ranges[0]!.first <= waiting)) throw new Error(`offset ${waiting} was passed over`);
    for (const { first, last, deliveryCount } of ranges) {
      for (let offset = first; offset <= last; offset++) {
        const record = this.record(offset);
        if (record.isDone || record.lock || record.count !== deliveryCount) throw new Error(`${offset} is not free`);
        record.count += 1;
        record.lock = { member, untilMs: this.nowMs + CONFIG.lockDurationMs };
      }
    }
  }

  acknowledge(member: string, pick: number, length: number, type: number): void {
    const held = this.model.flatMap(({ lock }, offset) => (lock?.member === member ? [offset] : []));
    const first = held[pick % (held.length + 1)] ?? pick;
    const records = Array.from({ length }, (_, at) => this.record(first + at));
    const isHolder = records.every(({ lock }) => lock?.member === member);
    try {
      this.partition.acknowledge(member, [{ first, last: first + length - 1, type }], this.nowMs);
    } catch (reason) {
      if (isHolder || !(reason instanceof ApiError)) throw reason;
      return;
    }
    if (!isHolder) throw new Error(`${member} acknowledged ${first} without its lock`);
    for (const record of records) {
      if (type === ACKNOWLEDGE_TYPE.renew) record.lock = { member, untilMs: this.nowMs + CONFIG.lockDurationMs };
      else this.unlock(record, type !== ACKNOWLEDGE_TYPE.release);
    }
  }

  write(): void {
    this.writes.push({ kind: 'write', stateEpoch: 1, leaderEpoch: this.leaderEpoch, ...this.partition.takeChanges() });
    this.coordinator.send(this.writes.at(-1)!);
    this.durable = this.model.map(({ count, isDone, lock }) => ({ count: lock ? count - 1 : count, isDone }));
  }

  failOver(): void {
    this.coordinator.reloadFromSnapshot();
    this.writes.length = 0;
    const stored = this.coordinator.send({ kind: 'read', leaderEpoch: ++this.leaderEpoch });
    this.partition = new SharePartition(stored, CONFIG);
    this.model = this.durable.map((record) => ({ ...record }));
  }

  step([action, who, pick, size]: readonly [number, number, number, number]): void {
    const member = 'abc'[who]!;
    if (action < 5) this.fetch(member, 1 + (pick % 9), size > 1);
    else if (action < 14) this.acknowledge(member, pick, size, [0, 1, 1, 1, 2, 2, 2, 3, 4][action - 5]!);
    else if (action === 14) {
      this.partition.expireLocks((this.nowMs += 30 * size));
      this.release(({ untilMs }) => untilMs <= this.nowMs);
    } else if (action === 15) {
      this.partition.releaseMember(member);
      this.release((lock) => lock.member === member);
    } else if (action < 18) this.write();
    else if (action === 18) this.failOver();
    else if (this.writes.length > 0) this.coordinator.send(this.writes[pick % this.writes.length]!); // A late duplicate.
  }

  check(): void {
    const { startOffset, runs } = this.partition;
    const actual = this.model.map((_, offset) => {
      const run = runs.find(({ first, last }) => first <= offset && offset <= last);
      return offset < startOffset || (run?.state ?? 0) >= 2 ? 'done' : `${run?.owner ?? ''}x${run?.deliveryCount ?? 0}`;
    });
    const expected = this.model.map(({ isDone, lock, count }) => (isDone ? 'done' : `${lock?.member ?? ''}x${count}`));
    if (actual.join() !== expected.join()) expect(actual).toEqual(expected);
    if (startOffset > this.model.length || this.model[startOffset]?.isDone)
      throw new Error(`wrong start ${startOffset}`);
  }
}

it('agrees with a per-record model through failovers: no record is lost or locked twice', async () => {
  const number = (min: number, max: number) => fc.noBias(fc.integer({ min, max }));
  const step = fc.tuple(number(0, 19), number(0, 2), number(0, 40), number(1, 3));
  const property = fc.property(fc.array(step, { maxLength: 200, size: 'max' }), (steps) => {
    const comparison = new Comparison();
    for (const next of steps) {
      comparison.step(next);
      comparison.check();
    }
    comparison.write();
    const { startOffset, deliveryCompleteCount } = comparison.coordinator.send({ kind: 'summarize' });
    expect(comparison.writes.at(-1)).toMatchObject({ startOffset, deliveryCompleteCount });
    expect(startOffset + deliveryCompleteCount).toBe(comparison.model.filter(({ isDone }) => isDone).length);
  });
  await fc.assert(property, {
    seed: Number(process.env['SHARE_SEED'] ?? 1),
    numRuns: Number(process.env['SHARE_RUNS'] ?? 60),
  });
});
