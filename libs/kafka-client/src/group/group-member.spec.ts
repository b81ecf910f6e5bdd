import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import type { AnyApi } from '@trunkline/kafka-protocol';
import { until } from '@trunkline/test-support';
import { type TestClient, interceptRequests, startTestClient } from '../../test/test-client.js';
import type { KafkaClient } from '../client.js';
import type { Cluster } from '../cluster/cluster.js';
import { GroupMember } from './group-member.js';
import type { GroupOptions } from './group-options.js';
import { type TopicPartition, nameOfPartition } from '../topic-partition.js';

/** OffsetCommit, OffsetFetch, JoinGroup, Heartbeat, LeaveGroup, SyncGroup. */
const GROUP_APIS = new Set([8, 9, 11, 12, 13, 14]);

describe('GroupMember on a Trunkline broker', () => {
  let test: TestClient;
  let client: KafkaClient;
  let groups = 0;
  beforeAll(async () => {
    test = await startTestClient();
    ({ client } = test);
  });
  afterAll(() => test?.close());

  function join(cluster: Cluster, options: Partial<GroupOptions> = {}): { member: GroupMember; owned: Set<string> } {
    const owned = new Set<string>();
    groups += 1;
    const all = { groupId: `group-${groups}`, topics: ['mail'], heartbeatMs: 100, ...options };
    const drop = (partitions: readonly TopicPartition[]): void => {
      for (const partition of partitions) owned.delete(nameOfPartition(partition));
    };
    const member = new GroupMember(cluster, all, {
      onAssigned: (partitions) => {
        for (const partition of partitions) owned.add(nameOfPartition(partition));
      },
      onRevoked: drop,
      onLost: drop,
    });
    return { member, owned };
  }

  it.each([0, 1, 2, 3, 4, 5, 6, 7, 8, 9])('joins, commits and leaves with API versions up to %i', async (version) => {
    const { member, owned } = join(olderCluster(client.cluster, version));
    await member.ready;
    expect([...owned].toSorted()).toEqual(['mail/0', 'mail/1']);
    await member.commit([{ topic: 'mail', partition: 1, offset: version + 1, metadata: 'm' }]);
    const requested = [0, 1].map((partition) => ({ topic: 'mail', partition }));
    const [none, some] = await member.committed(requested);
    expect(none).toBeUndefined();
    expect(some).toMatchObject({ partition: 1, offset: version + 1, metadata: 'm' });
    await member.close();
    expect(owned.size).toBe(0);
  });

  it('rejects static membership on brokers that do not support it', async () => {
    const { member } = join(olderCluster(client.cluster, 2), { instanceId: 'one' });
    await expect(member.ready).rejects.toMatchObject({ code: 'UNSUPPORTED_BROKER' });
    await member.close();
  });

  it('splits partitions with another member and takes over when it leaves', async () => {
    const groupId = 'two';
    const [first, second] = [join(client.cluster, { groupId }), join(client.cluster, { groupId })];
    await until('each reads one', () => first.owned.size === 1 && second.owned.size === 1);
    await second.member.close();
    await until('the first reads both', () => first.owned.size === 2);
    await first.member.close();
  });

  it('rejects a commit in an onRevoked that exceeded its timeout, with the reason', async () => {
    const groupId = 'overrun';
    let resume: () => void = () => {};
    const resumed = new Promise<void>((resolve) => (resume = resolve));
    let taken: readonly TopicPartition[] = [];
    let rejection: unknown;
    const options = { groupId, topics: ['mail'], heartbeatMs: 50, revokeTimeoutMs: 100 };
    const member = new GroupMember(client.cluster, options, {
      onAssigned: () => {},
      onRevoked: async (partitions) => {
        taken = partitions;
        await resumed;
        const offsets = partitions.map((partition) => ({ ...partition, offset: 77 }));
        rejection = await member.commit(offsets).then(
          () => 'committed',
          (reason: unknown) => reason,
        );
      },
      onLost: () => {},
    });
    await member.ready;
    const second = join(client.cluster, { groupId });
    await until(
      'the other member has the revoked partition',
      () => second.owned.size === 1 && member.assigned.length === 1,
    );
    resume();
    await until('the late commit has ended', () => rejection !== undefined);
    expect(rejection).toMatchObject({
      code: 'ILLEGAL_GENERATION',
      message: expect.stringMatching(/mail\/\d was revoked.*is over; commit inside onRevoked/) as unknown,
    });
    expect(await member.committed(taken)).toEqual([undefined]);
    await member.commit(member.assigned.map((partition) => ({ ...partition, offset: 5 })));
    await Promise.all([second.member.close(), member.close()]);
  });

  it('releases a partition while it continuously commits others', async () => {
    const slow = interceptRequests(client.cluster, async (api, options) => {
      if (api.name === 'OffsetCommit') await new Promise((resolve) => setTimeout(resolve, 20));
      return options;
    });
    const groupId = 'busy';
    const first = join(slow, { groupId });
    await first.member.ready;
    let offset = 0;
    const busy = setInterval(() => {
      const offsets = [...first.owned].map((name) => ({ topic: 'mail', partition: Number(name.at(-1)), offset }));
      first.member.commit(offsets).catch(() => {});
      offset += 1;
    }, 5);
    const second = join(client.cluster, { groupId });
    try {
      await until('the second has one', () => second.owned.size === 1, 5_000);
    } finally {
      clearInterval(busy);
    }
    await Promise.all([first.member.close(), second.member.close()]);
  });

  it('coalesces concurrent lookups of committed offsets', async () => {
    let fetches = 0;
    const { member } = join(watchedCluster(client.cluster, (api) => (fetches += api.name === 'OffsetFetch' ? 1 : 0)));
    await member.ready;
    await Promise.all([0, 1, 0].map((partition) => member.committed([{ topic: 'mail', partition }])));
    expect(fetches).toBe(1);
    await member.close();
  });

  it('merges commits made while one is in flight', async () => {
    let commits = 0;
    const { member } = join(watchedCluster(client.cluster, (api) => (commits += api.name === 'OffsetCommit' ? 1 : 0)));
    await member.ready;
    const all = Array.from({ length: 100 }, (_, offset) => member.commit([{ topic: 'mail', partition: 0, offset }]));
    await Promise.all(all);
    expect(commits).toBe(2);
    expect(await member.committed([{ topic: 'mail', partition: 0 }])).toMatchObject([{ offset: 99 }]);
    await member.close();
  });

  it('rejects an invalid offset', async () => {
    const { member } = join(client.cluster);
    await expect(member.commit([{ topic: 'mail', partition: 0, offset: -1 }])).rejects.toMatchObject({
      code: 'MISUSE',
    });
    await member.close();
  });

  it('commits in the next generation when it closes during a rebalance', async () => {
    const groupId = 'closing-in-rebalance';
    const offset = { topic: 'mail', partition: 0, offset: 7 };
    const closed = Promise.withResolvers<void>();
    let isArmed = false;
    const cluster = interceptRequests(client.cluster, async (api, options) => {
      if (isArmed && api.name === 'JoinGroup') setImmediate(() => closed.resolve(member.close(5_000)));
      // The coordinator starts the next generation before the commit arrives, and completes it afterwards.
      if (isArmed && api.name === 'OffsetCommit') await sleep(100);
      if (isArmed && api.name === 'SyncGroup') await sleep(300);
      return options;
    });
    const member: GroupMember = new GroupMember(
      cluster,
      { groupId, topics: ['mail'] },
      { onAssigned: () => {}, onRevoked: (): Promise<void> => member.commit([offset]), onLost: () => {} },
    );
    await member.ready;
    isArmed = true;
    member.rejoin('another member has joined');
    await closed.promise;
    const { member: next } = join(client.cluster, { groupId });
    expect(await next.committed([offset])).toMatchObject([{ offset: 7 }]);
    await next.close();
  });

  it('commits and closes without waiting for a member that delays the rebalance', async () => {
    const groupId = 'closing-beside-slow';
    const resumed = Promise.withResolvers<void>();
    let [isSlow, isDelaying] = [false, false];
    const slowCluster = interceptRequests(client.cluster, async (api, options) => {
      isDelaying ||= isSlow && api.name === 'JoinGroup';
      if (isDelaying) await resumed.promise;
      return options;
    });
    const [slow, { member }] = [join(slowCluster, { groupId }), join(client.cluster, { groupId })];
    await until('each reads one', () => slow.owned.size === 1 && member.assigned.length === 1);
    isSlow = true;
    const third = join(client.cluster, { groupId });
    await until('the rebalance waits', () => isDelaying && member.state === 'rebalancing');
    const committed = member.commit([{ ...member.assigned[0]!, offset: 7 }]);
    await Promise.all([expect(committed).resolves.toBeUndefined(), member.close(5_000)]);
    expect(member.state).toBe('closed');
    resumed.resolve();
    await Promise.all([slow.member.close(), third.member.close()]);
  });

  it('closes idempotently, and immediately if it never joined', async () => {
    const { member } = join(client.cluster);
    await Promise.all([member.close(), member.close()]);
    await expect(member.ready).rejects.toMatchObject({ code: 'CLOSED' });
    expect(member.state).toBe('closed');
  });

  it('fails when its client is closed', async () => {
    const own = test.another();
    const { member, owned } = join(own.cluster);
    await member.ready;
    await own.close();
    await until('it has ended', () => member.state === 'failed');
    expect(owned.size).toBe(0);
    await member.close();
  });
});

/** Wraps a cluster so that the group APIs are capped at `version`. */
function olderCluster(cluster: Cluster, version: number): Cluster {
  return watchedCluster(cluster, () => {}, version);
}

function watchedCluster(cluster: Cluster, requested: (api: AnyApi) => void, version?: number): Cluster {
  return interceptRequests(cluster, (api, options) => {
    requested(api);
    if (version === undefined || !GROUP_APIS.has(api.key)) return options;
    return { ...options, versionMax: Math.min(options.versionMax ?? Infinity, Math.max(version, api.versions[0])) };
  });
}
