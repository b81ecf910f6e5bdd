import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { KafkaClient } from '@trunkline/kafka-client';
import { OffsetForLeaderEpoch } from '@trunkline/kafka-protocol';
import { until } from '@trunkline/test-support';
import { type RestartableBroker, nodePorts, trunkline } from '../../conformance/client/brokers.js';
import { ConsumerFixture } from '../../conformance/client/consumer-fixture.js';

describe('a fetcher whose broker is restarted', () => {
  let broker: RestartableBroker;
  let fixture: ConsumerFixture;
  const restart = async (): Promise<void> => {
    await broker.kill();
    await broker.start();
  };

  beforeEach(async () => {
    broker = await trunkline.startRestartable();
    fixture = new ConsumerFixture(broker);
    await fixture.client.connect();
  });
  afterEach(() => fixture?.close());

  it('resumes at its position without duplicates or gaps', async () => {
    const topic = await fixture.topic(2);
    const sink = fixture.startFetcher({ maxWaitMs: 5_000, reset: 'none' });
    sink.fetcher.add(topic, 0, 0);
    sink.fetcher.add(topic, 1, 0);
    await fixture.writeValues(topic, 0, ['a']);
    await sink.waitForValues(1);
    await restart();
    await until('a write succeeds again', async () => (await fixture.writeValues(topic, 0, ['b'])) > 0);
    await fixture.writeValues(topic, 1, ['c']);
    await sink.waitForValues(3);
    expect(sink.values.toSorted()).toEqual(['a', 'b', 'c']);
    expect(sink.failures).toEqual([]);
  });

  it('validates its position against the new leader epoch before it resumes', async () => {
    const topic = await fixture.topic();
    await fixture.writeValues(topic, 0, ['a']);
    const sink = fixture.startFetcher({ reset: 'none' });
    sink.fetcher.add(topic, 0, 0);
    await sink.waitForValues(1);
    const sentApis: string[] = [];
    const observer = { requestSent: (api: string) => void sentApis.push(api) };
    const watched = new KafkaClient({ bootstrap: fixture.bootstrap, observer }, nodePorts());
    await watched.connect();
    await watched.cluster.topic(topic);
    const other = fixture.startFetcher({ reset: 'none' }, watched.cluster);
    const { leaderEpoch } = watched.cluster.image.topics.get(topic)!.partitions[0]!;
    other.fetcher.add(topic, 0, 1, leaderEpoch);
    await until('the fetcher sends a Fetch request', () => sentApis.includes('Fetch'));
    expect(sentApis).not.toContain(OffsetForLeaderEpoch.name);
    await restart();
    await until('a write succeeds again', async () => (await fixture.writeValues(topic, 0, ['b'])) > 0);
    await other.waitForValues(1);
    expect(other.values).toEqual(['b']);
    const after = watched.cluster.image.topics.get(topic)!.partitions[0]!.leaderEpoch;
    expect(sentApis.includes(OffsetForLeaderEpoch.name)).toBe(after > leaderEpoch);
    fixture.stopFetchers();
    await watched.close();
  });
});
