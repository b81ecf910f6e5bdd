import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { ApiError, silentLogger } from '@trunkline/kernel';
import { ManualClock } from '@trunkline/test-support';
import { type CommitOptions, commitRequest } from '../test/commit-request.js';
import { MemoryShardLog } from '../test/memory-shard-log.js';
import { subscription } from '../test/group-script.js';
import { DEFAULT_GROUP_CONFIG } from './group/group-config.js';
import { groupRecordCodec } from './group/group-record-codec.js';
import type { GroupRecord } from './group/group-records.js';
import { GroupShard } from './group/group-shard.js';
import type { CommitAnswer, GroupError, GroupInput, JoinAnswer, SyncAnswer } from './group/requests.js';
import { DEFAULT_SHARD_RUNTIME_CONFIG, ShardRuntime, type ShardRuntimeConfig } from './shard-runtime.js';

type Runtime = ShardRuntime<GroupInput, GroupRecord, GroupShard>;

let clock: ManualClock;
let log: MemoryShardLog;
let runtime: Runtime;
let freshIds = 0;

function createRuntime(config: Partial<ShardRuntimeConfig> = {}): Runtime {
  return new ShardRuntime({
    name: '__consumer_offsets-0',
    config: { ...DEFAULT_SHARD_RUNTIME_CONFIG, ...config },
    clock,
    logger: silentLogger,
    log,
    codec: groupRecordCodec,
    create: () => new GroupShard(DEFAULT_GROUP_CONFIG),
  });
}

async function reload(): Promise<void> {
  runtime.close();
  runtime = createRuntime();
  await runtime.load();
}

beforeEach(async () => {
  clock = new ManualClock();
  log = new MemoryShardLog();
  runtime = createRuntime();
  await runtime.load();
});

afterEach(() => runtime.close());

/** Runs the pending promise callbacks. */
async function settle(): Promise<void> {
  for (let tick = 0; tick < 50; tick++) await Promise.resolve();
}

/** Suppresses unhandled rejections from the requests that a failing test leaves behind. */
function handled<Result>(response: Promise<Result>): Promise<Result> {
  response.catch(() => {});
  return response;
}

function commit(offset: number, options?: CommitOptions): Promise<CommitAnswer> {
  const request = commitRequest(offset, options);
  return handled(runtime.submit((reply) => ({ kind: 'commit', request, reply })));
}

function join(clientId: string, memberId = ''): Promise<JoinAnswer> {
  const request = {
    groupId: 'g',
    memberId,
    instanceId: null,
    clientId,
    clientHost: '/127.0.0.1',
    sessionTimeoutMs: 10_000,
    rebalanceTimeoutMs: 60_000,
    protocolType: 'consumer',
    protocols: [{ name: 'range', metadata: subscription(['t']) }],
    idRequired: false,
    mayBeToldToSkip: false,
    freshId: String(++freshIds),
  };
  return handled(runtime.submit((reply) => ({ kind: 'join', request, reply })));
}

function sync(memberId: string, generation: number): Promise<SyncAnswer> {
  const assignments = [{ memberId, assignment: new Uint8Array([7]) }];
  const claim = { groupId: 'g', generation, memberId, instanceId: null };
  const request = { ...claim, protocolType: null, protocol: null, assignments };
  return handled(runtime.submit((reply) => ({ kind: 'sync', request, reply })));
}

function heartbeat(memberId: string, generation: number): Promise<GroupError> {
  const request = { groupId: 'g', generation, memberId, instanceId: null };
  return handled(runtime.submit((reply) => ({ kind: 'heartbeat', request, reply })));
}

function deleteGroup(groupId = 'g'): Promise<GroupError> {
  return handled(runtime.submit((reply) => ({ kind: 'delete-group', request: { groupId }, reply })));
}

function committed(partition = 0, group = 'g'): number | undefined {
  const stored = runtime.machine.offset(group, 't', partition);
  return stored && Number(stored.offset);
}

async function isPending(promise: Promise<unknown>): Promise<boolean> {
  const pending = Symbol('pending');
  await settle();
  return (await Promise.race([promise, Promise.resolve(pending)])) === pending;
}

describe('a shard', () => {
  it('neither responds nor exposes state before the commit', async () => {
    log.held = true;
    const response = commit(5);
    expect(await isPending(response)).toBe(true);
    expect(committed()).toBeUndefined();
    log.commit();
    expect((await response).offsets).toEqual(['NONE']);
    expect(committed()).toBe(5);
  });

  it('batches the decisions of one tick into one append, and later ones into the next', async () => {
    log.held = true;
    const first = [commit(1), commit(2, { partition: 1 }), commit(3, { group: 'other' })];
    await settle();
    expect(log.appends).toEqual([3]);
    const later = [commit(4), commit(5, { partition: 1 })];
    await settle();
    expect(log.appends).toEqual([3]);
    log.commit();
    await Promise.all(first);
    await settle();
    expect(log.appends).toEqual([3, 2]);
    expect(committed()).toBe(1);
    log.commit();
    await Promise.all(later);
    expect(committed()).toBe(4);
  });

  it('defers a decision until the in-flight records of its group are committed', async () => {
    log.held = true;
    const committing = commit(5);
    const deleting = deleteGroup();
    const other = deleteGroup('other');
    expect(await other).toBe('GROUP_ID_NOT_FOUND');
    expect(await isPending(deleting)).toBe(true);
    log.commit();
    await committing;
    await settle();
    expect(log.appends).toEqual([1, 1]); // The tombstone of an offset that was in flight when the deletion arrived.
    log.commit();
    expect(await deleting).toBe('NONE');
    expect(committed()).toBeUndefined();
    expect(runtime.machine.list(runtime.now)).toEqual([]);
  });

  it('handles a heartbeat while commits are in flight, but not while the group record is', async () => {
    const { memberId, generation } = await join('m');
    log.held = true;
    const syncing = sync(memberId, generation);
    const pendingHeartbeat = heartbeat(memberId, generation);
    expect(await isPending(pendingHeartbeat)).toBe(true);
    log.commit();
    expect((await syncing).assignment).toEqual(new Uint8Array([7]));
    expect(await pendingHeartbeat).toBe('NONE');
    const committing = commit(1);
    expect(await heartbeat(memberId, generation)).toBe('NONE');
    expect((await committing).error).toBe('UNKNOWN_MEMBER_ID');
    const asMember = commit(1, { memberId, generation });
    expect(await heartbeat(memberId, generation)).toBe('NONE');
    expect(await isPending(asMember)).toBe(true);
  });

  it('reports a load in progress until it has read its log', async () => {
    await commit(9);
    let open = (): void => {};
    log.readGate = new Promise((resolve) => (open = resolve));
    runtime.close();
    runtime = createRuntime();
    const loading = runtime.load();
    await expect(commit(1)).rejects.toMatchObject({ code: 'COORDINATOR_LOAD_IN_PROGRESS' });
    expect(() => runtime.machine).toThrow('COORDINATOR_LOAD_IN_PROGRESS');
    open();
    await loading;
    expect(committed()).toBe(9);
  });

  it('reports a load in progress until the records it read are committed, without blocking load()', async () => {
    await commit(9);
    let reachAll = (): void => {};
    log.commitGate = new Promise((resolve) => (reachAll = resolve));
    await reload();
    await expect(commit(1)).rejects.toMatchObject({ code: 'COORDINATOR_LOAD_IN_PROGRESS' });
    expect(() => runtime.machine).toThrow('COORDINATOR_LOAD_IN_PROGRESS');
    reachAll();
    await settle();
    expect(committed()).toBe(9);
  });

  it('reloads if the log fails while it waits for that commit', async () => {
    await commit(9);
    log.commitGate = Promise.reject(new ApiError('KAFKA_STORAGE_ERROR', 'bad sector'));
    await reload();
    await settle();
    await expect(commit(1)).rejects.toMatchObject({ code: 'NOT_COORDINATOR' });
    log.commitGate = new Promise(() => {});
    clock.advance(1_000);
    await settle();
    runtime.close();
    expect(clock.pending).toBe(0);
  });

  it('restarts sessions after loading, and expires them on time', async () => {
    const { memberId, generation } = await join('m');
    await sync(memberId, generation);
    clock.advance(9_000);
    await reload();
    clock.advance(9_999);
    expect(await heartbeat(memberId, generation)).toBe('NONE');
    clock.advance(10_000);
    await settle();
    expect(await heartbeat(memberId, generation)).toBe('UNKNOWN_MEMBER_ID');
    expect(runtime.machine.describe('g', runtime.now)?.phase).toBe('Empty');
  });
});

describe('a shard whose log', () => {
  it('is slow restarts sessions when it responds', async () => {
    const { memberId, generation } = await join('m');
    log.held = true;
    const syncing = sync(memberId, generation);
    await settle();
    clock.advance(4_900);
    log.commit();
    expect((await syncing).error).toBe('NONE');
    clock.advance(9_000);
    expect(await heartbeat(memberId, generation)).toBe('NONE');
  });

  it('is slow for every commit still removes a silent member', async () => {
    const first = await join('live');
    await sync(first.memberId, first.generation);
    const [dead, { memberId, generation }] = await Promise.all([join('dead'), join('live', first.memberId)]);
    await Promise.all([sync(dead.memberId, generation), sync(memberId, generation)]);
    log.held = true;
    for (let second = 0; second < 12; second++) {
      const requests = [commit(second, { memberId, generation }), heartbeat(memberId, generation)];
      await settle();
      clock.advance(1_000);
      log.commit();
      await Promise.all(requests);
    }
    expect(runtime.machine.describe('g', runtime.now)?.members).toMatchObject([{ memberId }]);
  });

  it('fails rejects all pending requests and reloads from the log', async () => {
    const { memberId, generation } = await join('leader');
    await sync(memberId, generation);
    await commit(1, { group: 'other' });
    const parked = join('second');
    log.held = true;
    const lost = commit(2, { group: 'other' });
    await settle();
    const outcomes = Promise.allSettled([parked, lost]);
    log.fail(new ApiError('KAFKA_STORAGE_ERROR', 'no space'));
    log.held = false;
    for (const result of await outcomes)
      expect(result).toMatchObject({ status: 'rejected', reason: { code: 'NOT_COORDINATOR' } });
    await settle();
    expect(committed(0, 'other')).toBe(1);
    expect(await heartbeat(memberId, generation)).toBe('NONE'); // The parked join was discarded.
    expect(runtime.unanswered).toBe(0);
  });

  it('rejects writes fails commits and keeps serving reads', async () => {
    await commit(1);
    log.appendError = new ApiError('KAFKA_STORAGE_ERROR', 'almost full');
    await expect(commit(2)).rejects.toMatchObject({ code: 'NOT_COORDINATOR' });
    expect(committed()).toBe(1);
    expect(await deleteGroup('other')).toBe('GROUP_ID_NOT_FOUND');
    await expect(deleteGroup()).rejects.toMatchObject({ code: 'NOT_COORDINATOR' });
    await settle();
    expect(committed()).toBe(1);
    log.appendError = undefined;
    await commit(3);
    expect(committed()).toBe(3);
  });

  it('cannot be read responds with NOT_COORDINATOR until it can', async () => {
    await commit(3);
    log.readFailure = new ApiError('KAFKA_STORAGE_ERROR', 'bad sector');
    await reload();
    await expect(commit(1)).rejects.toMatchObject({ code: 'NOT_COORDINATOR' });
    log.readFailure = undefined;
    clock.advance(1_000);
    await settle();
    expect(committed()).toBe(3);
  });

  it('times out fails only the requests that wait for it, and keeps the appended records', async () => {
    const { memberId, generation } = await join('leader');
    await sync(memberId, generation);
    const parked = join('second');
    log.held = true;
    const slow = commit(5, { group: 'other' });
    const queued = deleteGroup('other');
    await settle();
    const outcomes = Promise.allSettled([slow, queued]);
    clock.advance(5_000);
    for (const result of await outcomes)
      expect(result).toMatchObject({ reason: { code: 'COORDINATOR_NOT_AVAILABLE' } });
    expect(await isPending(parked)).toBe(true);
    log.commit();
    await settle();
    expect(committed(0, 'other')).toBe(5); // The deletion that was reported as failed is not run later.
    expect(runtime.unanswered).toBe(1);
  });

  it('times out counts from the start of that append, not of an earlier one', async () => {
    await commit(1);
    clock.advance(3_000);
    log.held = true;
    const slow = commit(5);
    await settle();
    clock.advance(4_999);
    expect(await isPending(slow)).toBe(true);
    clock.advance(1);
    await expect(slow).rejects.toMatchObject({ code: 'COORDINATOR_NOT_AVAILABLE' });
  });

  it("times out also fails the followers that wait for the leader's assignment", async () => {
    const { memberId, generation } = await join('leader');
    await sync(memberId, generation);
    const joining = join('follower');
    const [leader, follower] = [await join('leader', memberId), await joining];
    const parked = sync(follower.memberId, follower.generation);
    log.held = true;
    const writing = sync(leader.memberId, leader.generation);
    await settle();
    const outcomes = Promise.allSettled([parked, writing]);
    clock.advance(5_000);
    for (const result of await outcomes)
      expect(result).toMatchObject({ reason: { code: 'COORDINATOR_NOT_AVAILABLE' } });
    log.commit();
    log.held = false;
    await settle();
    expect((await sync(follower.memberId, follower.generation)).error).toBe('NONE');
  });

  it('is closed leaves no request pending', async () => {
    const { memberId, generation } = await join('leader');
    await sync(memberId, generation);
    const parked = join('second');
    log.held = true;
    const writing = commit(5, { group: 'other' });
    await settle();
    const outcomes = Promise.allSettled([parked, writing]);
    runtime.close();
    for (const result of await outcomes) expect(result).toMatchObject({ reason: { code: 'NOT_COORDINATOR' } });
    await expect(commit(1)).rejects.toMatchObject({ code: 'NOT_COORDINATOR' });
    log.commit();
    await settle();
    expect(clock.pending).toBe(0);
  });

  it('cannot write a snapshot waits before it reloads, because the snapshot is due again at once', async () => {
    for (let offset = 1; offset <= 50; offset++) await commit(offset);
    runtime.close();
    let attempts = 0;
    const append = log.append.bind(log);
    log.append = (records) => {
      if (++attempts <= 3) throw new ApiError('NOT_ENOUGH_REPLICAS');
      return append(records);
    };
    runtime = createRuntime({ snapshotBytesMin: 1_000 });
    await runtime.load();
    for (const expected of [1, 2, 3]) {
      await settle();
      expect(attempts).toBe(expected);
      clock.advance(DEFAULT_SHARD_RUNTIME_CONFIG.reloadDelayMs);
    }
    await settle();
    expect([committed(0), log.records.length]).toEqual([50, 1]);
  });

  it('has too many open transactions in its log lets the client retry', async () => {
    log.appendError = new ApiError('THROTTLING_QUOTA_EXCEEDED');
    await expect(commit(1)).rejects.toMatchObject({ code: 'COORDINATOR_NOT_AVAILABLE' });
  });

  it('is closed during a snapshot does not overwrite later records', async () => {
    runtime.close();
    runtime = createRuntime({ snapshotBytesMin: 1_000 });
    await runtime.load();
    log.held = true;
    const partitions = Array.from({ length: 5_000 }, (_, partition) => partition); // More than fit into one append.
    const committing = Promise.all(partitions.map((partition) => commit(1, { partition })));
    await settle();
    log.commit();
    await committing;
    await settle();
    expect(log.waiting).toHaveLength(1);
    log.held = false;
    await reload();
    await commit(2, { partition: 4_999 });
    log.commit();
    await settle();
    await reload();
    expect(committed(4_999)).toBe(2);
  });

  it('is draining completes in-flight writes and fails the requests that wait for other members', async () => {
    const { memberId, generation } = await join('leader');
    await sync(memberId, generation);
    const parked = join('second');
    log.held = true;
    const writing = commit(5, { group: 'other' });
    await settle();
    const outcomes = Promise.allSettled([parked]);
    runtime.drain();
    expect(await outcomes).toMatchObject([{ reason: { code: 'NOT_COORDINATOR' } }]);
    await expect(commit(1)).rejects.toMatchObject({ code: 'NOT_COORDINATOR' });
    log.commit();
    expect((await writing).offsets).toEqual(['NONE']);
  });

  it('has too many pending requests rejects further ones', async () => {
    runtime.close();
    runtime = createRuntime({ requestsMax: 2 });
    await runtime.load();
    log.held = true;
    const waiting = [commit(1), commit(2)];
    await expect(commit(3)).rejects.toMatchObject({ code: 'COORDINATOR_NOT_AVAILABLE' });
    await settle();
    log.commit();
    await Promise.all(waiting);
    log.held = false;
    expect((await commit(3)).offsets).toEqual(['NONE']);
  });
});
