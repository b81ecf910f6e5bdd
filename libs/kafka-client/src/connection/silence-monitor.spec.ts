import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { type Address, type Link, type Network, silentLogger } from '@trunkline/kernel';
import { crc32c } from '@trunkline/platform';
import {
  ApiVersions,
  CreateTopics,
  FindCoordinator,
  InitProducerId,
  JoinGroup,
  Metadata,
  OpenRelay,
  Produce,
  apiByKey,
  errorCode,
} from '@trunkline/kafka-protocol';
import { ScriptedCluster, SimRandom } from '@trunkline/test-support';
import { OK, ScriptedHarness, codeOf, node } from '../../test/scripted-harness.js';
import { KafkaClient } from '../client.js';
import type { ProducerOptions } from '../producer/producer-options.js';

const JOIN = { groupId: 'g', sessionTimeoutMs: 10_000, memberId: '', protocolType: 'consumer', protocols: [] };

/** Drops everything to and from a host. A connection that has lost bytes stays silent, as in TCP's backoff. */
class LossyNetwork implements Network {
  readonly silent = new Set<string>();

  constructor(private readonly inner: Network) {}

  listen(): never {
    throw new Error('not supported');
  }

  async connect(address: Address, timeoutMs: number): Promise<Link> {
    const { host } = address as { host: string };
    if (this.silent.has(host)) {
      await new Promise<void>((resolve) => harness.clock.after(timeoutMs, resolve));
      throw new Error(`connection to ${host} timed out`);
    }
    const link = await this.inner.connect(address, timeoutMs);
    const write = link.write.bind(link);
    let hasLost = false;
    link.write = (chunks) => {
      hasLost ||= this.silent.has(host);
      if (!hasLost) write(chunks);
    };
    return link;
  }
}

let harness: ScriptedHarness;
let network: LossyNetwork;
let client: KafkaClient;

beforeEach(() => {
  harness = new ScriptedHarness();
  harness.brokers = new ScriptedCluster(3);
  lead(1, 0);
  for (const broker of harness.brokers.brokers) {
    broker.on(InitProducerId, () => ({ ...OK, producerId: 7n, producerEpoch: 0 }));
    broker.on(Produce, acknowledge);
  }
  network = new LossyNetwork(harness.brokers.network);
  const ports = { network, clock: harness.clock, random: new SimRandom(7), crc32c, logger: silentLogger };
  client = new KafkaClient({ bootstrap: harness.brokers.bootstrap }, ports);
});

afterEach(() => harness.within(100, client.close({ timeoutMs: 0 })));

function acknowledge() {
  const partitionResponses = [{ index: 0, errorCode: 0, baseOffset: 0n }];
  return { throttleTimeMs: 0, responses: [{ name: 'mail', partitionResponses }] };
}

function lead(leader: number, epoch: number): void {
  harness.brokers.topics = [{ name: 'mail', leaders: [{ leader, epoch }] }];
}

const silence = (nodeId: number): void => void network.silent.add(harness.broker(nodeId).host);
const pass = (ms: number): Promise<void> =>
  harness.within(ms + 100, new Promise((resolve) => harness.clock.after(ms, () => resolve())));
const producesAt = (nodeId: number): number => harness.broker(nodeId).count(Produce);

/** Returns a function that sends one more record over the producer's open connection to broker 1. */
async function connectedSender(options: ProducerOptions = {}) {
  const producer = client.producer(options);
  const send = () => producer.send({ topic: 'mail', value: 'hello' });
  await harness.within(1_000, send());
  await pass(500); // Lets the metadata requests of the start finish.
  return send;
}

describe('a client whose response is overdue', () => {
  it('moves a record from a silent leader to the next one', async () => {
    const send = await connectedSender();
    silence(1);
    const sending = send();
    await pass(3_000);
    expect(client.cluster.isUnreachable(1)).toBe(true);
    lead(2, 1);
    await harness.within(1_000, sending);
    expect(producesAt(2)).toBe(1);
  });

  it('moves a record from a reachable leader that has been deposed without knowing it', async () => {
    const send = await connectedSender();
    const stale = harness.brokers.metadata({ topics: [{ name: 'mail' }] } as never);
    harness.broker(1).on(Produce, () => 'silence');
    harness.broker(1).on(Metadata, () => stale);
    lead(2, 1);
    await harness.within(2_500, send());
    expect(producesAt(2)).toBe(1);
  });

  it('moves a record from a deposed leader that keeps rejecting it', async () => {
    const send = await connectedSender();
    const stale = harness.brokers.metadata({ topics: [{ name: 'mail' }] } as never);
    const partitionResponses = [{ index: 0, errorCode: errorCode('NOT_ENOUGH_REPLICAS'), baseOffset: -1n }];
    harness.broker(1).on(Produce, () => ({ throttleTimeMs: 0, responses: [{ name: 'mail', partitionResponses }] }));
    harness.broker(1).on(Metadata, () => stale);
    lead(2, 1);
    await harness.within(2_500, send());
    expect(producesAt(2)).toBe(1);
  });

  it('replaces a silent connection as soon as the broker is reachable again', async () => {
    const send = await connectedSender();
    silence(1);
    const sending = send();
    await pass(12_000);
    network.silent.clear();
    await harness.within(1_000, sending);
    expect(client.cluster.isUnreachable(1)).toBe(false);
  });

  it('restarts a connection attempt that began during the outage', async () => {
    await harness.within(1_000, client.connect());
    silence(1);
    const sending = client.producer().send({ topic: 'mail', value: 'hello' });
    await pass(5_000);
    network.silent.clear();
    await harness.within(1_000, sending);
    expect(producesAt(1)).toBe(1);
  });

  it('notices within a second that a broker is back, although no request waits for it', async () => {
    const send = await connectedSender({ deliveryTimeoutMs: 3_000, requestTimeoutMs: 3_000 });
    for (const outageMs of [12_000, 13_000, 14_000]) {
      silence(1);
      void send().catch(() => {});
      await pass(outageMs);
      const during = client.cluster.isUnreachable(1);
      network.silent.clear();
      await pass(700);
      expect({ during, after: client.cluster.isUnreachable(1) }).toEqual({ during: true, after: false });
    }
  });

  it('replaces a silent connection to a reachable broker, with growing patience', async () => {
    const send = await connectedSender();
    harness.broker(1).on(Produce, () => 'silence');
    void send().catch(() => {});
    const counts = [];
    for (const ms of [4_500, 2_000, 8_000, 3_000]) {
      await pass(ms);
      counts.push(producesAt(1) - 1);
    }
    expect(counts).toEqual([1, 2, 2, 3]);
  });

  it('waits for a slow broker if a second copy could duplicate the record', async () => {
    const send = await connectedSender({ idempotent: false });
    harness.broker(1).on(Produce, () => 'silence');
    void send().catch(() => {});
    await pass(12_000);
    expect(producesAt(1)).toBe(2);
  });

  it('keeps waiting for a slow admin request when its broker loses a partition', async () => {
    await connectedSender();
    const creating = client.cluster.request(
      node(1),
      CreateTopics,
      { topics: [] },
      { connectionName: 'admin', timeoutMs: 4_000 },
    );
    lead(2, 1);
    expect(await harness.within(5_000, codeOf(creating))).toBe('TIMED_OUT');
  });

  it('abandons a join when the group has another coordinator', async () => {
    let coordinator = harness.broker(1);
    for (const broker of harness.brokers.brokers) {
      broker.on(FindCoordinator, () => {
        const { nodeId, host, port } = coordinator;
        return {
          throttleTimeMs: 0,
          coordinators: [{ key: 'g', nodeId, host, port, errorCode: 0, errorMessage: null }],
        };
      });
    }
    await harness.within(1_000, client.connect());
    const target = { kind: 'coordinator', type: 'group', key: 'g' } as const;
    let code: string | undefined;
    const joining = codeOf(
      client.cluster.request(target, JoinGroup, JOIN, { connectionName: 'group', timeoutMs: 65_000 }),
    );
    void joining.then((result) => (code = result));
    await pass(10_000);
    expect(code).toBeUndefined();
    coordinator = harness.broker(2);
    expect(await harness.within(1_000, joining)).toBe('DISCONNECTED');
  });

  it('bootstraps from the one address that is not silent', async () => {
    for (const nodeId of [1, 2, 3]) {
      network.silent.clear();
      for (const other of [1, 2, 3].filter((one) => one !== nodeId)) silence(other);
      const fresh = new KafkaClient({ bootstrap: harness.brokers.bootstrap }, { ...client.cluster.ports, random: new SimRandom(7) }); // prettier-ignore
      await harness.within(2_500, fresh.connect());
      expect(fresh.cluster.image.brokers.size).toBe(3);
      await fresh.close();
    }
  });

  it('opens no connection and requests no metadata while responses arrive in time', async () => {
    const send = await connectedSender();
    const activity = () => ({
      connections: harness.brokers.dialled.length,
      metadata: harness.brokers.brokers.map((broker) => broker.count(Metadata)),
    });
    await pass(1_000);
    const before = activity();
    for (let count = 0; count < 5; count++) await Promise.all([send(), pass(700)]);
    expect(activity()).toEqual(before);
  });
});

describe('a client whose leader is dead', () => {
  function offerRelays(): void {
    const apis = [...Array.from({ length: 128 }, (_, key) => apiByKey(key) ?? []).flat(), OpenRelay];
    const apiKeys = apis.map(({ key, versions }) => ({
      apiKey: key,
      minVersion: versions[0],
      maxVersion: versions[1],
    }));
    for (const broker of harness.brokers.brokers) broker.on(ApiVersions, () => ({ errorCode: 0, apiKeys }));
  }
  const relayAttempts = (): number => harness.broker(2).count(OpenRelay) + harness.broker(3).count(OpenRelay);

  it.each([2_600, 2_850, 3_100])('follows an election after %d ms although a relay is opening', async (afterMs) => {
    offerRelays();
    for (const broker of harness.brokers.brokers) broker.on(OpenRelay, () => 'silence');
    const send = await connectedSender();
    silence(1);
    const sending = send();
    await pass(afterMs);
    lead(2, 1);
    await harness.within(650, sending);
    expect({ attempts: relayAttempts(), produces: producesAt(2) }).toEqual({ attempts: 1, produces: 1 });
  });

  it('backs off while relays are rejected', async () => {
    offerRelays();
    const rejection = { errorCode: errorCode('BROKER_NOT_AVAILABLE'), errorMessage: 'it is down' };
    for (const broker of harness.brokers.brokers) broker.on(OpenRelay, () => rejection);
    const send = await connectedSender();
    silence(1);
    void send().catch(() => {});
    await pass(12_000);
    expect(relayAttempts()).toBeGreaterThan(1);
    expect(relayAttempts()).toBeLessThan(25);
  });

  it('attempts no relay through brokers that do not offer one', async () => {
    const send = await connectedSender();
    silence(1);
    void send().catch(() => {});
    await pass(5_000);
    expect(relayAttempts()).toBe(0);
  });
});

describe('a producer that is cut from the leader of partition 0', () => {
  const value = new Uint8Array(1_000);

  async function cutOffProducer() {
    harness.brokers.topics = [{ name: 'mail', leaders: [1, 2].map((leader) => ({ leader, epoch: 0 })) }];
    const partitionResponses = [{ index: 1, errorCode: 0, baseOffset: 0n }];
    harness.broker(2).on(Produce, () => ({ throttleTimeMs: 0, responses: [{ name: 'mail', partitionResponses }] }));
    const producer = client.producer({ maxBufferBytes: 20_000, maxBatchBytes: 5_000, maxRequestBytes: 10_000 });
    await harness.within(1_000, producer.send({ topic: 'mail', partition: 0, value }));
    await pass(500);
    silence(1);
    return producer;
  }

  it('sends records without a key to the other partitions', async () => {
    const producer = await cutOffProducer();
    void producer.send({ topic: 'mail', partition: 0, value }).catch(() => {});
    await pass(3_000);
    for (let count = 0; count < 4; count++)
      expect(await harness.within(200, producer.send({ topic: 'mail', value }))).toMatchObject({ partition: 1 });
  });

  it('serves the other partitions from a full buffer, and later sends the blocked records in order', async () => {
    const producer = await cutOffProducer();
    const acknowledged: number[] = [];
    const send = (id: number, bytes = value) =>
      producer.send({ topic: 'mail', partition: 0, value: bytes }).then(() => acknowledged.push(id));
    const blocked = Array.from({ length: 50 }, (_, id) => send(id));
    const others = Array.from({ length: 50 }, () => producer.send({ topic: 'mail', partition: 1, value }));
    let acknowledgedAtFlush = -1;
    const flushed = producer
      .flush()
      .then(() => {})
      .then(() => (acknowledgedAtFlush = acknowledged.length));
    await harness.within(4_000, Promise.all(others));
    blocked.push(send(50, new Uint8Array(1))); // It would fit, but must not overtake.
    network.silent.clear();
    await harness.within(2_000, Promise.all([...blocked, flushed]));
    expect(acknowledged).toEqual(blocked.map((_, id) => id));
    expect(acknowledgedAtFlush).toBeGreaterThanOrEqual(50);
  });
});
