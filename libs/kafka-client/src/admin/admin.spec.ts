import { describe, expect, it } from '@jest/globals';
import { type Clock, type Random, type Timer, type Uuid, concatBytes, silentLogger } from '@trunkline/kernel';
import { type AnyApi, type Decoded, type Encodable, decodeBody, encodeBody } from '@trunkline/kafka-protocol';
import * as apis from '@trunkline/kafka-protocol';
import type { BrokerResponse, RequestOptions, BodyOf, Cluster, ClusterImage, Target } from '../cluster/cluster.js';
import { KafkaError } from '../error.js';
import type { ClientPorts } from '../ports.js';
import { Admin } from './admin.js';
import type { AdminOptions } from './admin-options.js';

type Responder = (request: unknown, nodeId: number, version: number) => unknown;

/** A clock that advances only while a timer is pending. */
class AutoAdvancingClock implements Clock {
  now = 0;
  nowMs = (): number => this.now;
  monotonicMs = (): number => this.now;
  after(delayMs: number, run: () => void): Timer {
    let cancelled = false;
    queueMicrotask(() => {
      if (cancelled) return;
      this.now += delayMs;
      run();
    });
    return { cancel: () => void (cancelled = true) };
  }
}

/** Three scripted brokers. Bodies pass through the codecs of the negotiated version. */
class ScriptedCluster implements Pick<
  Cluster,
  'request' | 'refresh' | 'after' | 'closeConnections' | 'ports' | 'image'
> {
  readonly clock = new AutoAdvancingClock();
  readonly log: string[] = [];
  readonly #responders = new Map<string, Responder>();
  readonly #versionsMax = new Map<string, number>();
  readonly random: Random = { below: () => 0, uuid: () => 'AAAAAAAAAAAAAAAAAAAAAQ' as Uuid };
  readonly ports = { clock: this.clock, random: this.random, logger: silentLogger } as unknown as ClientPorts;
  image: ClusterImage = {
    clusterId: 'scripted',
    controllerId: 1,
    brokers: new Map([1, 2, 3].map((nodeId) => [nodeId, { nodeId, host: `b${nodeId}`, port: 9092, rack: undefined }])),
    topics: new Map(),
    topicsById: new Map(),
  };

  on<A extends AnyApi>(
    { name }: A,
    responder: (request: Decoded<A['request']>, nodeId: number, version: number) => Encodable<A['response']>,
  ): this {
    this.#responders.set(name, responder as Responder);
    return this;
  }

  /** Caps the version of an API. -1 means that the brokers do not support it. */
  upTo({ name }: AnyApi, version: number): this {
    this.#versionsMax.set(name, version);
    return this;
  }

  async request<A extends AnyApi>(
    target: Target,
    api: A,
    body: BodyOf<A>,
    options: RequestOptions = {},
  ): Promise<BrokerResponse<A>> {
    const nodeId = target.kind === 'node' ? target.nodeId : target.kind === 'controller' ? this.image.controllerId : 1;
    const version = Math.min(api.versions[1], options.versionMax ?? 99, this.#versionsMax.get(api.name) ?? 99);
    if (version < Math.max(api.versions[0], options.versionMin ?? 0)) {
      throw new KafkaError('UNSUPPORTED_BROKER', `${api.name} is missing`, { about: `broker ${nodeId}` });
    }
    const build = (typeof body === 'function' ? body : () => body) as (negotiated: number) => Encodable<A['request']>;
    const request = decodeBody(api.request, version, concatBytes(encodeBody(api.request, version, build(version))));
    this.log.push(`${api.name} ${nodeId}`);
    const responder = this.#responders.get(api.name);
    if (responder === undefined) throw new KafkaError('DISCONNECTED', `nothing is scripted for ${api.name}`);
    const response = responder(request, nodeId, version) as Encodable<A['response']>;
    const read = decodeBody(api.response, version, concatBytes(encodeBody(api.response, version, response)));
    return { version, nodeId, body: read };
  }

  async refresh(): Promise<void> {
    this.log.push('refresh');
    this.refreshed();
  }

  refreshed: () => void = () => {};

  after(delayMs: number, run: () => void): Timer {
    return this.clock.after(delayMs, run);
  }

  closeConnections(): void {
    this.log.push('connection closed');
  }

  admin(options: AdminOptions = {}): Admin {
    return new Admin(this as unknown as Cluster, { timeoutMs: 5_000, ...options });
  }
}

/** Metadata in which partition p of every topic is led by node 1 + p modulo 3; `orders` has three partitions. */
function metadata(cluster: ScriptedCluster, leaderOf = (partition: number) => 1 + (partition % 3)): ScriptedCluster {
  return cluster.on(apis.Metadata, ({ topics }) => ({
    brokers: [1, 2, 3].map((nodeId) => ({ nodeId, host: `b${nodeId}`, port: 9092 })),
    topics: (topics ?? []).map(({ name }) => ({
      errorCode: name === 'orders' ? 0 : 3,
      name,
      topicId: 'AAAAAAAAAAAAAAAAAAAAAQ' as Uuid,
      partitions: (name === 'orders' ? [0, 1, 2] : []).map((partitionIndex) => ({
        errorCode: 0,
        partitionIndex,
        leaderId: leaderOf(partitionIndex),
        replicaNodes: [1],
        isrNodes: [1],
        offlineReplicas: [],
      })),
    })),
  }));
}

function coordinators(cluster: ScriptedCluster, nodeOf: (key: string) => number): ScriptedCluster {
  return cluster.on(apis.FindCoordinator, ({ key, coordinatorKeys }, _nodeId, version) => {
    if (version < 4) return { errorCode: 0, nodeId: nodeOf(key), host: 'b', port: 1 };
    const found = (name: string) => ({
      key: name,
      nodeId: nodeOf(name),
      host: 'b',
      port: 1,
      errorCode: 0,
      errorMessage: null,
    });
    return { errorCode: 0, nodeId: 0, host: '', port: 0, coordinators: coordinatorKeys.map(found) };
  });
}

const created = (name: string, errorCode: number, errorMessage: string | null = null) => ({
  name,
  errorCode,
  errorMessage,
  configs: [],
});

async function codeOf(call: Promise<unknown>): Promise<string> {
  return await call.then(
    () => 'no error',
    (error: unknown) => (error instanceof KafkaError ? error.code : String(error)),
  );
}

const orders = (partition: number) => ({ topic: 'orders', partition });

describe('Admin', () => {
  it('sends no request for an empty call', async () => {
    const cluster = new ScriptedCluster();
    expect((await cluster.admin().topics.create([])).size).toBe(0);
    expect(cluster.log).toEqual([]);
  });

  it('rediscovers the controller after NOT_CONTROLLER', async () => {
    const cluster = new ScriptedCluster();
    cluster.refreshed = () => void (cluster.image = { ...cluster.image, controllerId: 2 });
    cluster.on(apis.CreateTopics, ({ topics }, nodeId) => ({
      throttleTimeMs: 0,
      topics: topics.map(({ name }) => created(name, nodeId === 2 ? 0 : 41)),
    }));
    (await cluster.admin().topics.create([{ name: 'orders' }])).check();
    expect(cluster.log).toEqual(['CreateTopics 1', 'refresh', 'CreateTopics 2']);
  });

  it('gives each topic its own outcome', async () => {
    const cluster = new ScriptedCluster().on(apis.CreateTopics, () => ({
      throttleTimeMs: 0,
      topics: [created('a', 0), created('b', 36, 'it already exists')],
    }));
    const outcomes = await cluster.admin().topics.create([{ name: 'a' }, { name: 'b' }]);
    expect(outcomes.get('a')?.ok).toBe(true);
    expect(outcomes.get('b')?.error?.message).toBe('[TOPIC_ALREADY_EXISTS] topic b: it already exists');
  });

  it('honours the throttle time and retries only the throttled items', async () => {
    const requested: string[][] = [];
    const cluster = new ScriptedCluster();
    cluster.on(apis.CreateTopics, ({ topics }) => {
      requested.push(topics.map(({ name }) => name));
      const first = requested.length === 1;
      return {
        throttleTimeMs: first ? 700 : 0,
        topics: topics.map(({ name }) => created(name, first && name === 'b' ? 89 : 0)),
      };
    });
    (await cluster.admin().topics.create([{ name: 'a' }, { name: 'b' }])).check();
    expect(requested).toEqual([['a', 'b'], ['b']]);
    expect(cluster.clock.now).toBe(700);
  });

  it("reports the broker's last error at the deadline", async () => {
    const cluster = new ScriptedCluster().on(apis.CreateTopics, () => ({
      throttleTimeMs: 0,
      topics: [created('a', 41)],
    }));
    const outcomes = await cluster.admin().topics.create([{ name: 'a' }], { timeoutMs: 500 });
    expect(outcomes.get('a')?.error?.code).toBe('NOT_CONTROLLER');
    expect(cluster.clock.now).toBeLessThanOrEqual(500);
  });

  it('splits a large call into several requests', async () => {
    const sizes: number[] = [];
    const cluster = new ScriptedCluster().on(apis.CreateTopics, ({ topics }) => {
      sizes.push(topics.length);
      return { throttleTimeMs: 0, topics: topics.map(({ name }) => created(name, 0)) };
    });
    const topics = Array.from({ length: 5 }, (_, index) => ({ name: `t${index}` }));
    (await cluster.admin({ maxItemsPerRequest: 2 }).topics.create(topics)).check();
    expect(sizes).toEqual([2, 2, 1]);
  });

  it('closes its connections on close and then rejects calls with CLOSED', async () => {
    const cluster = new ScriptedCluster();
    const admin = cluster.admin();
    await admin.close();
    expect(await codeOf(admin.topics.list())).toBe('CLOSED');
    expect(cluster.log).toEqual(['connection closed']);
  });

  it('rejects a pending call when it is closed', async () => {
    const cluster = new ScriptedCluster();
    const admin = cluster.admin();
    cluster.on(apis.CreateTopics, () => {
      queueMicrotask(() => void admin.close());
      return { throttleTimeMs: 0, topics: [created('a', 41)] };
    });
    expect(await codeOf(admin.topics.create([{ name: 'a' }]))).toBe('CLOSED');
  });

  it("aborts a call through the caller's signal", async () => {
    const cluster = new ScriptedCluster();
    const stop = new AbortController();
    cluster.on(apis.CreateTopics, () => {
      queueMicrotask(() => stop.abort());
      return { throttleTimeMs: 0, topics: [created('a', 41)] };
    });
    const call = cluster.admin().topics.create([{ name: 'a' }], { signal: stop.signal });
    expect(await codeOf(call)).toBe('ABORTED');
  });
});

describe('calls routed to partition leaders', () => {
  const deleted: Parameters<ScriptedCluster['on']>[1] = (request) => {
    const { topics } = request as Decoded<typeof apis.DeleteRecords.request>;
    const partition = ({ partitionIndex }: { partitionIndex: number }) => ({
      partitionIndex,
      lowWatermark: 5n,
      errorCode: 0,
    });
    return {
      throttleTimeMs: 0,
      topics: topics.map(({ name, partitions }) => ({ name, partitions: partitions.map(partition) })),
    };
  };

  it('send one request per leader with all of its partitions', async () => {
    const cluster = metadata(new ScriptedCluster()).on(apis.DeleteRecords, deleted as never);
    const before = [0, 1, 2].map((partition) => ({ ...orders(partition), before: 5 }));
    const outcomes = await cluster.admin().topics.deleteRecords(before);
    expect(outcomes.values().map(({ logStartOffset }) => logStartOffset)).toEqual([5, 5, 5]);
    expect(cluster.log.toSorted()).toEqual(['DeleteRecords 1', 'DeleteRecords 2', 'DeleteRecords 3', 'Metadata 1']);
  });

  it('follow a leader change', async () => {
    let leader = 1;
    const cluster = metadata(new ScriptedCluster(), () => leader);
    cluster.on(apis.DeleteRecords, (request, nodeId) => {
      leader = 3;
      const partitions = [{ partitionIndex: 0, lowWatermark: 5n, errorCode: nodeId === 3 ? 0 : 6 }];
      return { throttleTimeMs: 0, topics: request.topics.map(({ name }) => ({ name, partitions })) };
    });
    (await cluster.admin().topics.deleteRecords([{ ...orders(0), before: 'all' }])).check();
    expect(cluster.log).toEqual(['Metadata 1', 'DeleteRecords 1', 'Metadata 1', 'DeleteRecords 3']);
  });

  it('look up the address of a new leader', async () => {
    const cluster = metadata(new ScriptedCluster(), () => 9).on(apis.DeleteRecords, deleted as never);
    (await cluster.admin().topics.deleteRecords([{ ...orders(0), before: 5 }])).check();
    expect(cluster.log).toEqual(['Metadata 1', 'refresh', 'DeleteRecords 9']);
  });

  it('report a partition that does not exist', async () => {
    const cluster = metadata(new ScriptedCluster()).on(apis.DeleteRecords, deleted as never);
    const before = [7, 0].map((partition) => ({ ...orders(partition), before: 5 }));
    const outcomes = await cluster.admin({ unknownTopicWaitMs: 0 }).topics.deleteRecords(before);
    expect(outcomes.get(orders(7))?.error?.message).toBe(
      '[UNKNOWN_TOPIC_OR_PARTITION] topic orders/7: the topic has 3 partitions',
    );
    expect(outcomes.get(orders(0))?.ok).toBe(true);
  });

  it('fail only the items that an old leader does not support', async () => {
    const cluster = metadata(new ScriptedCluster()).upTo(apis.ListOffsets, 6);
    cluster.on(apis.ListOffsets, ({ topics }) => ({
      topics: topics.map(({ name, partitions }) => ({
        name,
        partitions: partitions.map(({ partitionIndex }) => ({ partitionIndex, errorCode: 0, offset: 4n })),
      })),
    }));
    const outcomes = await cluster.admin().offsets.list([
      { ...orders(0), at: 'latest' },
      { ...orders(1), at: 'max_timestamp' },
    ]);
    expect(outcomes.value(orders(0)).offset).toBe(4);
    expect(outcomes.get(orders(1))?.error?.code).toBe('UNSUPPORTED_BROKER');
  });
});

describe('topic descriptions', () => {
  const page = (name: string, indexes: readonly number[]) => ({
    errorCode: 0,
    name,
    topicId: 'AAAAAAAAAAAAAAAAAAAAAQ' as Uuid,
    partitions: indexes.map((partitionIndex) => ({
      errorCode: 0,
      partitionIndex,
      leaderId: 1,
      replicaNodes: [1],
      isrNodes: [1],
      offlineReplicas: [],
    })),
  });

  it('are assembled from pages', async () => {
    const cursors: unknown[] = [];
    const cluster = new ScriptedCluster().on(apis.DescribeTopicPartitions, ({ cursor, topics }) => {
      cursors.push([cursor?.topicName, cursor?.partitionIndex, topics.length]);
      if (cursor === null)
        return { throttleTimeMs: 0, topics: [page('a', [0, 1])], nextCursor: { topicName: 'a', partitionIndex: 2 } };
      return { throttleTimeMs: 0, topics: [page('a', [2]), page('b', [0])] };
    });
    const outcomes = await cluster.admin().topics.describe(['b', 'a']);
    expect(outcomes.values().map(({ name, partitions }) => [name, partitions.length])).toEqual([
      ['b', 1],
      ['a', 3],
    ]);
    expect(cursors).toEqual([
      [undefined, undefined, 2],
      ['a', 2, 2],
    ]);
  });

  it('fail with PROTOCOL_VIOLATION if the cursor does not advance', async () => {
    const cluster = new ScriptedCluster().on(apis.DescribeTopicPartitions, () => ({
      throttleTimeMs: 0,
      topics: [page('a', [0])],
      nextCursor: { topicName: 'a', partitionIndex: 1 },
    }));
    expect(await codeOf(cluster.admin().topics.describe(['a']))).toBe('PROTOCOL_VIOLATION');
  });

  it('fall back to Metadata on brokers without DescribeTopicPartitions', async () => {
    const cluster = metadata(new ScriptedCluster()).upTo(apis.DescribeTopicPartitions, -1);
    expect((await cluster.admin().topics.describe(['orders'])).value('orders').partitions.length).toBe(3);
    expect(cluster.log).toEqual(['Metadata 1']);
  });
});

describe('calls routed to coordinators', () => {
  const fetched = (groupId: string) => ({ groupId, topics: [] });

  it('find all coordinators in one request and send one request to each', async () => {
    const cluster = coordinators(new ScriptedCluster(), (key) => (key === 'c' ? 3 : 2));
    cluster.on(apis.OffsetFetch, ({ groups }) => ({
      topics: [],
      groups: groups.map(({ groupId }) => fetched(groupId)),
    }));
    const queries = ['a', 'b', 'c'].map((groupId) => ({ groupId }));
    (await cluster.admin().groups.listOffsets(queries)).check();
    expect(cluster.log.toSorted()).toEqual(['FindCoordinator 1', 'OffsetFetch 2', 'OffsetFetch 3']);
  });

  it('send one request per group to brokers without batching', async () => {
    const cluster = coordinators(new ScriptedCluster(), () => 2)
      .upTo(apis.FindCoordinator, 3)
      .upTo(apis.OffsetFetch, 7);
    cluster.on(apis.OffsetFetch, () => ({ topics: [] }));
    (await cluster.admin().groups.listOffsets([{ groupId: 'a' }, { groupId: 'b' }])).check();
    expect(cluster.log.toSorted()).toEqual([...Array(2).fill('FindCoordinator 1'), ...Array(2).fill('OffsetFetch 2')]);
  });

  it('rediscover the coordinator after NOT_COORDINATOR', async () => {
    let node = 2;
    const cluster = coordinators(new ScriptedCluster(), () => node);
    cluster.on(apis.LeaveGroup, ({ members }, nodeId) => {
      node = 3;
      const left = members.map(({ memberId }) => ({ memberId, groupInstanceId: null, errorCode: 0 }));
      return { errorCode: nodeId === 3 ? 0 : 16, members: nodeId === 3 ? left : [] };
    });
    (await cluster.admin().groups.removeMembers('g', [{ memberId: 'm' }])).check();
    expect(cluster.log).toEqual(['FindCoordinator 1', 'LeaveGroup 2', 'FindCoordinator 1', 'LeaveGroup 3']);
  });

  it('report a Dead group on an old broker as GROUP_ID_NOT_FOUND', async () => {
    const cluster = coordinators(new ScriptedCluster(), () => 2).upTo(apis.DescribeGroups, 5);
    const dead = { errorCode: 0, groupId: 'g', groupState: 'Dead', protocolType: '', protocolData: '', members: [] };
    cluster.on(apis.DescribeGroups, () => ({ groups: [dead] }));
    const outcomes = await cluster.admin().groups.describeClassic(['g']);
    expect(outcomes.get('g')?.error?.code).toBe('GROUP_ID_NOT_FOUND');
  });
});
