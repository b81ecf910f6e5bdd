import { describe, expect, it } from '@jest/globals';
import { ApiError, ZERO_UUID, silentLogger } from '@trunkline/kernel';
import { ManualClock } from '@trunkline/test-support';
import * as fc from 'fast-check';
import { GroupScript } from '../../test/group-script.js';
import { MemoryShardLog } from '../../test/memory-shard-log.js';
import { DEFAULT_SHARD_RUNTIME_CONFIG, ShardRuntime } from '../shard-runtime.js';
import type { ShardMarker, ShardRecord } from '../state-machine.js';
import { DEFAULT_GROUP_CONFIG } from './group-config.js';
import { groupRecordCodec } from './group-record-codec.js';
import type { GroupRecord } from './group-records.js';
import { GroupShard } from './group-shard.js';
import type { CommitAnswer, CommitRequest, GroupInput } from './requests.js';

const NO_MEMBER = { groupId: 'g', generation: -1, memberId: '', instanceId: null };
const producerOf = (id: number) => ({ producerId: BigInt(id), producerEpoch: 0 });
const markerOf = (id: number, committed: boolean): ShardMarker => ({
  ...producerOf(id),
  committed,
  coordinatorEpoch: 0,
});

function commitRequest(partition: number, offset: number, producer?: number, beforeAppend?: () => void): CommitRequest {
  const offsets = [
    { topic: 't', topicId: ZERO_UUID, partition, offset: BigInt(offset), leaderEpoch: -1, metadata: '' },
  ];
  const transaction = producer !== undefined && { transaction: { producer: producerOf(producer), beforeAppend } };
  return { ...NO_MEMBER, unknownGroup: 'ILLEGAL_GENERATION', retentionMs: -1, offsets, ...transaction };
}

/**
 * Plays a group script with three more commands, and returns their results.
 *
 *      txn 1 m1 0=5      producer 1 commits offset 5 of t/0 for a member, or for "-"
 *      end 1 commit      the marker of producer 1: commit or abort
 *      state             the committed offset of t/0, a "?" if it is unstable, or "no group"
 */
function results(text: string): string[] {
  const script = new GroupScript();
  const shown: string[] = [];
  for (const line of text.split(/[\n;]/)) {
    const [command, id, word = '', assignment = ''] = line.trim().split(' ');
    if (command === 'txn') {
      const [partition = 0, offset = 0] = assignment.split('=').map(Number);
      const request = { ...commitRequest(partition, offset, Number(id)), ...script.claim(word) };
      const reply = ({ error, offsets }: CommitAnswer) => {
        if ((offsets[0] ?? error) !== 'NONE') shown.push(offsets[0] ?? error);
      };
      script.feed({ kind: 'commit', request, reply });
    } else if (command === 'end') script.shard.replayMarker(markerOf(Number(id), word === 'commit'));
    else if (command !== 'state') script.play(line);
    else shown.push(script.shard.describe('g', script.now) === undefined ? 'no group' : stateOf(script.shard, 0));
  }
  return shown;
}

function stateOf(shard: GroupShard, partition: number): string {
  const unstable = shard.pendingOffsets.has('g', 't', partition) ? '?' : '';
  return `${shard.offset('g', 't', partition)?.offset ?? 'none'}${unstable}`;
}

const WEEK = `tick ${7 * 24 * 3_600_000 + 600_000}`;

describe('offsets in transactions', () => {
  it.each([
    ['take effect with a commit marker', 'commit - t/0=1; txn 1 - 0=2; state; end 1 commit; state', ['1?', '2']],
    [
      'are dropped by an abort marker',
      'commit - t/0=1; txn 1 - 0=2; end 1 abort; state; end 1 commit; state',
      ['1', '1'],
    ],
    ['ignore the marker of another producer', 'txn 1 - 0=2; end 2 commit; state', ['none?']],
    ['create a group that goes with an abort', 'txn 1 - 0=2; state; end 1 abort; state', ['none?', 'no group']],
    ['lose to a later plain commit', 'txn 1 - 0=2; commit - t/0=3; state; end 1 commit; state', ['3?', '3']],
    ['win again when repeated', 'txn 1 - 0=2; commit - t/0=3; txn 1 - 0=4; end 1 commit; state', ['4']],
    ['are ordered by record, not by marker', 'txn 1 - 0=1; txn 2 - 0=2; end 2 commit; end 1 commit; state', ['2']],
    ['do not lose to a later abort', 'txn 1 - 0=1; txn 2 - 0=2; end 2 abort; end 1 commit; state', ['1']],
    ['are deleted by OffsetDelete', 'txn 1 - 0=1; txn 1 - 1=1; delete-offsets t/0; end 1 commit; state', ['none']],
    ['are deleted with the group', 'txn 1 - 0=1; delete-group; state; end 1 commit; state', ['no group', 'no group']],
    ['are deleted with the topic', 'txn 1 - 0=1; delete-topic t; end 1 commit; state', ['no group']],
    [
      'delay expiry',
      `commit - t/0=1; txn 1 - 0=2; ${WEEK}; state; end 1 abort; tick 600000; state`,
      ['1?', 'no group'],
    ],
    [
      'count towards the limit',
      'config offsets=1; txn 1 - 0=1; txn 2 - 0=2; txn 1 - 1=1',
      ['INVALID_COMMIT_OFFSET_SIZE'],
    ],
    ['need no member in a live group', 'join m1; sync m1; txn 1 - 0=1; state', ['none?']],
    ['are accepted before SyncGroup', 'join m1; txn 1 m1 0=1; state', ['none?']],
    ['check the generation', 'join m1; sync m1; at m1 generation=0; txn 1 m1 0=1', ['ILLEGAL_GENERATION']],
    ['check the member', 'join m1; sync m1; leave m1; txn 1 m1 0=1', ['UNKNOWN_MEMBER_ID']],
    ['check the instance', 'join m1 static=i; sync m1; join m2 static=i; txn 1 m1 0=1', ['FENCED_INSTANCE_ID']],
    [
      'do not extend a session',
      'join m1; sync m1; tick 9000; txn 1 m1 0=1; tick 1000; txn 1 m1 0=2',
      ['UNKNOWN_MEMBER_ID'],
    ],
  ])('%s', (_name, script, expected) => {
    expect(results(script)).toEqual(expected);
  });
});

/** A log with markers that keeps what a crash after each record would leave. */
class MarkerLog extends MemoryShardLog {
  crashPoints: ShardRecord[][] = [];
  markerError: Error | undefined;

  override append(records: readonly ShardRecord[]): Promise<void> {
    for (let count = 1; count <= records.length; count++) {
      this.crashPoints.push([...this.records, ...records.slice(0, count)]);
    }
    return super.append(records);
  }

  appendMarker(marker: ShardMarker): Promise<void> {
    if (this.markerError !== undefined) throw this.markerError;
    return this.append([{ key: new Uint8Array(), value: null, marker }]);
  }
}

async function openShard(log: MarkerLog, snapshotBytesMin = Infinity) {
  const runtime = new ShardRuntime<GroupInput, GroupRecord, GroupShard>({
    name: 'shard',
    config: { ...DEFAULT_SHARD_RUNTIME_CONFIG, snapshotBytesMin },
    clock: new ManualClock(),
    logger: silentLogger,
    log,
    codec: groupRecordCodec,
    create: () => new GroupShard(DEFAULT_GROUP_CONFIG),
  });
  await runtime.load();
  const commit = (request: CommitRequest) => runtime.submit((reply) => ({ kind: 'commit', request, reply }));
  return { runtime, commit };
}

/** Kafka's rule, with explicit log positions: the offset whose record is last wins. */
class Model {
  readonly committed = new Map<number, number>();
  pending: { producer: number; partition: number; position: number }[] = [];

  end(producer: number, committed: boolean): void {
    for (const { partition, position } of this.pending.filter((one) => committed && one.producer === producer)) {
      this.committed.set(partition, Math.max(position, this.committed.get(partition) ?? 0));
    }
    this.pending = this.pending.filter((one) => one.producer !== producer);
  }

  stateOf(partition: number): string {
    const unstable = this.pending.some((one) => one.partition === partition) ? '?' : '';
    return `${this.committed.get(partition) ?? 'none'}${unstable}`;
  }
}

const anyStep = fc.record({
  kind: fc.constantFrom('plain', 'txn', 'txn', 'txn', 'commit', 'abort', 'delete'),
  producer: fc.nat(2),
  partition: fc.nat(1),
  /** Selects the point since the step began at which the broker crashes. */
  crash: fc.option(fc.nat(), { freq: 2 }),
});

describe('the log of a shard with transactions', () => {
  it('replays to the same state after a crash at any record of a snapshot', async () => {
    let partialSnapshots = 0;
    const property = fc.property(fc.array(anyStep, { minLength: 30, maxLength: 60 }), async (steps) => {
      const log = new MarkerLog();
      const model = new Model();
      let { runtime, commit } = await openShard(log, 1);
      for (const [index, { kind, producer, partition, crash }] of steps.entries()) {
        const position = index + 1;
        const { startOffset } = log;
        log.crashPoints = [];
        if (kind === 'plain') {
          await commit(commitRequest(partition, position));
          model.committed.set(partition, position);
        } else if (kind === 'txn') {
          await commit(commitRequest(partition, position, producer));
          model.pending.push({ producer, partition, position });
        } else if (kind === 'delete') {
          const request = { groupId: 'g', partitions: [{ topic: 't', partition }] };
          await runtime.submit((reply) => ({ kind: 'delete-offsets', request, reply }));
          model.committed.delete(partition);
          model.pending = model.pending.filter((one) => one.partition !== partition);
        } else {
          await runtime.writeMarker(markerOf(producer, kind === 'commit'));
          model.end(producer, kind === 'commit');
        }
        await settle();
        if (crash !== null) {
          runtime.close();
          const survivors = log.crashPoints[crash % (log.crashPoints.length + 1)];
          if (survivors !== undefined) Object.assign(log, { records: survivors, startOffset });
          if (survivors !== undefined && survivors.at(-1)?.isCopy === true) partialSnapshots += 1;
          ({ runtime, commit } = await openShard(log, Infinity));
          expect([0, 1].map((at) => stateOf(runtime.machine, at))).toEqual([0, 1].map((at) => model.stateOf(at)));
          runtime.close();
          ({ runtime, commit } = await openShard(log, 1));
          await settle();
        }
        expect([0, 1].map((at) => stateOf(runtime.machine, at))).toEqual([0, 1].map((at) => model.stateOf(at)));
      }
      runtime.close();
    });
    await fc.assert(property, { numRuns: Number(process.env['GROUP_RUNS'] ?? 30), seed: 7 });
    expect(partialSnapshots).toBeGreaterThan(20);
  });

  it('stays bounded while a transaction is open at all times', async () => {
    const log = new MarkerLog();
    const { runtime, commit } = await openShard(log, 1_000);
    await commit(commitRequest(1, 7, 9));
    for (let offset = 0; offset < 200; offset++) {
      await commit(commitRequest(0, offset, offset % 2));
      await runtime.writeMarker(markerOf((offset + 1) % 2, true));
      expect(log.records.length).toBeLessThan(20);
    }
    const reloaded = (await openShard(log)).runtime;
    await reloaded.writeMarker(markerOf(9, true));
    expect([0, 1].map((partition) => stateOf(reloaded.machine, partition))).toEqual(['198?', '7']);
  });

  it('fails only the commit or marker that the log rejects, and commits the others in one round', async () => {
    const log = new MarkerLog();
    const { runtime, commit } = await openShard(log);
    const { machine } = runtime;
    log.held = true;
    log.markerError = new ApiError('TRANSACTION_COORDINATOR_FENCED');
    const outcomes = Promise.allSettled([
      commit(commitRequest(0, 1)),
      commit(
        commitRequest(0, 2, 1, () => {
          throw new ApiError('INVALID_TXN_STATE');
        }),
      ),
      commit(commitRequest(1, 3, 2)),
      runtime.writeMarker(markerOf(2, true)),
    ]);
    await settle();
    expect([log.appends, stateOf(machine, 1)]).toEqual([[1, 1], 'none']);
    log.commit();
    log.commit();
    const errors = (await outcomes).map((outcome) => (outcome.status === 'rejected' ? outcome.reason.code : 'NONE'));
    expect(errors).toEqual(['NONE', 'INVALID_TXN_STATE', 'NONE', 'TRANSACTION_COORDINATOR_FENCED']);
    expect(runtime.machine).toBe(machine);
    expect([stateOf(machine, 0), stateOf(machine, 1)]).toEqual(['1', 'none?']);
  });
});

async function settle(): Promise<void> {
  for (let tick = 0; tick < 30; tick++) await Promise.resolve();
}
