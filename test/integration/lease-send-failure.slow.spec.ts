import { afterEach, expect, it } from '@jest/globals';
import { KafkaClient, KafkaError, type LeasedRecord } from '@trunkline/client';
import { LeaseFetch } from '@trunkline/protocol';
import { type TestCluster, startTestCluster, until } from '@trunkline/testing';
import { nodePorts } from '../conformance/client/brokers.js';

let cluster: TestCluster | undefined;
let client: KafkaClient | undefined;
afterEach(async () => {
  await client?.close();
  await cluster?.stop();
});

it('repeats an acknowledgement whose request fails while an earlier one is still waiting', async () => {
  const config = { 'offsets.topic.num.partitions': '1', 'share.coordinator.state.topic.num.partitions': '1' };
  cluster = await startTestCluster({ nodes: 1, config });
  client = new KafkaClient({ bootstrap: cluster.bootstrap }, nodePorts({ network: cluster.network.of('worker') }));
  await client.admin().topics.create([{ name: 'jobs', partitions: 1, replicationFactor: 1 }]);
  await client.producer().send({ topic: 'jobs', value: 'job' });

  const send = client.cluster.send.bind(client.cluster);
  const fetches = { inFlight: 0, toFail: 0 };
  client.cluster.send = (nodeId, api, body, options, done) => {
    if (api.key !== LeaseFetch.key) return send(nodeId, api, body, options, done);
    if (fetches.toFail > 0) {
      fetches.toFail -= 1;
      const error = new KafkaError('UNREACHABLE', 'the broker is not in the cluster metadata');
      return queueMicrotask(() => done(error, undefined));
    }
    fetches.inFlight += 1;
    return send(nodeId, api, body, options, (...outcome) => {
      fetches.inFlight -= 1;
      done(...outcome);
    });
  };
  const records: LeasedRecord[] = [];
  const onRecords = (leased: readonly LeasedRecord[]) => void records.push(...leased);
  const consumer = client.leaseConsumer({
    groupId: 'g',
    topics: ['jobs'],
    from: 'earliest',
    leaseMs: 600_000,
    onRecords,
  });
  consumer.setDemand('jobs', 2);
  await until(
    'the job is leased and a request waits for another',
    () => records.length === 1 && fetches.inFlight === 1,
  );

  fetches.toFail = 1;
  expect(consumer.accept(records[0]!)).toBe(true);
  await consumer.flush(20_000);
  expect(fetches.toFail).toBe(0);
  await consumer.close();
}, 60_000);
