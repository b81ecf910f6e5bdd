import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import {
  Admin,
  type RequestOptions,
  type BodyOf,
  type Cluster,
  KafkaClient,
  type Target,
} from '@trunkline/kafka-client';
import { type AnyApi, advertisedVersions } from '@trunkline/kafka-protocol';
import { until } from '@trunkline/test-support';
import { waitUntilUsable } from './admin-fixture.js';
import { type RunningBroker, itSinceKafka4, kafkaBrokers, nodePorts } from './brokers.js';

/** Wraps a cluster so that each request uses the oldest version that both the brokers and the caller accept. */
function inOldestVersions(cluster: Cluster): Cluster {
  const send = <A extends AnyApi>(target: Target, api: A, body: BodyOf<A>, options: RequestOptions = {}) => {
    const versionMax = Math.max(options.versionMin ?? 0, advertisedVersions(api)?.[0] ?? 0);
    return cluster.request(target, api, body, { ...options, versionMax });
  };
  return new Proxy(cluster, {
    get: (original, name) => {
      if (name === 'request') return send;
      const member: unknown = Reflect.get(original, name, original);
      return typeof member === 'function' ? (member.bind(original) as unknown) : member;
    },
  });
}

for (const tested of kafkaBrokers()) {
  describe(`an admin client that uses the oldest API versions on ${tested.name}`, () => {
    const topic = `admin-oldest-${process.pid}-${Date.now()}`;
    const key = { topic, partition: 0 };
    let running: RunningBroker;
    let client: KafkaClient;
    let admin: Admin;

    beforeAll(async () => {
      running = await tested.start();
      client = new KafkaClient({ bootstrap: running.bootstrap }, nodePorts());
      admin = new Admin(inOldestVersions(client.cluster), { timeoutMs: 15_000 });
      (await admin.topics.create([{ name: topic, partitions: 2 }])).check();
      await waitUntilUsable(admin, topic);
    });
    afterAll(async () => {
      (await admin.topics.delete([topic])).check();
      await admin.close();
      await client.close();
      await running.close();
    });

    it('lists topics without their ids', async () => {
      const listed = (await admin.topics.list()).find(({ name }) => name === topic);
      expect(listed).toEqual({ name: topic, topicId: undefined, isInternal: false, partitions: 2 });
    });

    it('adds partitions and deletes records', async () => {
      (await admin.topics.createPartitions([{ topic, total: 3 }])).check();
      expect((await admin.topics.deleteRecords([{ ...key, before: 'all' }])).value(key).logStartOffset).toBe(0);
    });

    it('describes and alters configs', async () => {
      const resource = { type: 'topic', name: topic } as const;
      (await admin.configs.alter([{ ...resource, set: { 'retention.ms': '70000' } }])).check();
      await until('the config has changed', async () => {
        const configs = (await admin.configs.describe([resource])).value(resource);
        return configs.get('retention.ms')?.value === '70000';
      });
      (await admin.configs.replace([{ ...resource, configs: {} }])).check();
    });

    it('lists offsets', async () => {
      const found = await admin.offsets.list([{ ...key, at: 'latest' }]);
      expect(found.value(key)).toEqual({ offset: 0, timestampMs: undefined, leaderEpoch: undefined });
    });

    it('sets, lists and deletes group offsets, one group per request', async () => {
      const groups = [`${topic}-a`, `${topic}-b`];
      for (const group of groups) (await admin.groups.alterOffsets(group, [{ ...key, offset: 0 }])).check();
      const listed = await admin.groups.listOffsets(groups.map((groupId) => ({ groupId })));
      expect(listed.values().map((offsets) => offsets.value(key)?.offset)).toEqual([0, 0]);
      const some = await admin.groups.listOffsets([{ groupId: groups[0]!, partitions: [key] }]);
      expect(some.value(groups[0]!).value(key)?.offset).toBe(0);
      const described = await admin.groups.describeClassic([...groups, 'admin-no-such-group']);
      expect([...described].map(([, { ok }]) => ok)).toEqual([true, true, false]);
      expect((await admin.groups.list()).map(({ groupId }) => groupId)).toEqual(expect.arrayContaining(groups));
      (await admin.groups.delete(groups)).check();
    });

    it('describes the cluster and its log directories', async () => {
      expect((await admin.cluster.describe()).brokers.length).toBe(1);
      const dirs = (await admin.cluster.describeLogDirs()).values().flat();
      expect(dirs[0]).toMatchObject({ error: undefined, totalBytes: undefined });
      expect(dirs.flatMap(({ replicas }) => replicas).some((replica) => replica.topic === topic)).toBe(true);
    });

    it('describes features, although the oldest versions do not carry them', async () => {
      expect((await admin.cluster.describeFeatures()).finalized.size).toBeGreaterThan(0);
    });

    if (tested.has.transactions) {
      it('describes the quorum, elects leaders and reassigns partitions', async () => {
        const { leaderId, nodes } = await admin.cluster.describeQuorum();
        expect([leaderId, nodes]).toEqual([expect.any(Number), []]);
        const elected = await admin.cluster.electLeaders('preferred', [key]);
        expect(elected.get(key)?.error?.code).toBe('ELECTION_NOT_NEEDED');
        (await admin.cluster.alterReassignments([{ ...key, replicas: [leaderId!] }])).check();
      });

      it('lists transactions and fences producers', async () => {
        const fenced = await admin.transactions.fenceProducers([topic]);
        expect(fenced.value(topic).producerEpoch).toBeGreaterThanOrEqual(0);
        expect((await admin.transactions.list()).some(({ transactionalId }) => transactionalId === topic)).toBe(true);
      });

      itSinceKafka4(tested, 'uses a newer version when the request needs one', async () => {
        expect(await admin.transactions.list({ idPattern: 'admin-no-such.*' })).toEqual([]);
        const { topicId } = (await client.admin().topics.describe([topic])).value(topic);
        expect((await admin.topics.describeById([topicId!])).value(topicId!).name).toBe(topic);
      });
    }

    if (tested.has.security) {
      it('alters quotas and features', async () => {
        const entity = { user: topic };
        (await admin.clientQuotas.alter([{ entity, set: { consumer_byte_rate: 5 } }])).check();
        (await admin.clientQuotas.alter([{ entity, remove: ['consumer_byte_rate'] }])).check();
        const results = await admin.cluster.updateFeatures([{ feature: 'no.such.version', level: 1 }]);
        expect(results.get('no.such.version')?.ok).toBe(false);
      });
    }
  });
}
