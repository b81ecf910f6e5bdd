import { setTimeout as sleep } from 'node:timers/promises';
import { expect, it } from '@jest/globals';
import { EmbeddedCluster } from '@trunkline/engine-embedded';
import { KafkaEngine } from '@trunkline/engine-kafka';
import { NodeNetwork } from '@trunkline/platform';
import { until } from '@trunkline/testing';

/** A network on which requests to this port take 10 ms longer. */
function slowTo(port: number) {
  const network = new NodeNetwork();
  const connect = network.connect.bind(network);
  network.connect = async (address, ...rest) => {
    const link = await connect(address, ...rest);
    const write = link.write.bind(link);
    if ('port' in address && address.port === port)
      link.write = (chunks) => void setTimeout(write, 10, [Buffer.concat(chunks)]);
    return link;
  };
  return network;
}

it('gives normal jobs their share although the broker of the preferred ones responds faster', async () => {
  const cluster = await EmbeddedCluster.start({ nodes: 3, memory: true });
  const brokers = cluster.bootstrap.split(',');
  const engine = new KafkaEngine({ brokers }, { network: slowTo(Number(brokers[0]!.split(':')[1])) });
  let created = 0;
  const backlogOn = async (nodeId: number): Promise<string> => {
    const channel = `jobs-${created++}`;
    await engine.ensure([{ channel, partitions: 1, isWork: true }]);
    if ((await until('a leader', () => cluster.leaderOf(channel))) !== nodeId) return backlogOn(nodeId);
    await engine.publish(Array.from({ length: 4_000 }, () => ({ channel, value: Buffer.of(1), headers: new Map() })));
    return channel;
  };
  try {
    await engine.start();
    const [normal, high] = [await backlogOn(1), await backlogOn(2)];
    const started: string[] = [];
    const mode = { kind: 'group', group: 'workers', leases: true } as const;
    await engine.subscribe(
      {
        channels: [normal, high],
        preferred: [high],
        mode,
        order: 'key',
        concurrency: 10,
        from: 'earliest',
        isWork: true,
      },
      async ({ channel }) => {
        started.push(channel);
        await sleep(2);
      },
    );
    await until('4,000 jobs have started', () => started.length >= 4_000);
    const share = started.slice(1_000, 4_000).filter((channel) => channel === normal).length / 3_000;
    expect(share).toBeGreaterThan(1 / 15);
    expect(share).toBeLessThan(1 / 4);
  } finally {
    await engine.close();
    await cluster.close();
  }
});
