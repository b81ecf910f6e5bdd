import { expect, it } from '@jest/globals';
import { fromUtf8 } from '@trunkline/kernel';
import { emptyImage } from '@trunkline/broker-metadata';
import { nodeRandom } from '@trunkline/platform';
import { WriteTxnMarkers } from '@trunkline/kafka-protocol';
import { ManualClock } from '@trunkline/test-support';
import { ClusterLinks, type ClusterLinksOptions } from '../node/cluster-links.js';
import { inProcessLinks } from '../server/in-process-link.js';

it('names its cluster in the client id of its connections to other nodes', async () => {
  const [ours, theirs] = inProcessLinks('one', 'two', queueMicrotask);
  const received = new Promise<Uint8Array>((data) => theirs.open({ data, drained() {}, closed() {} }));
  const { peers } = new ClusterLinks({
    nodeId: 1,
    cluster: { voters: [{ nodeId: 2, host: 'two', port: 9092 }] },
    network: { connect: async () => ours },
    clock: new ManualClock(),
    random: nodeRandom,
    image: () => emptyImage('shop'),
    voters: () => [],
  } as unknown as ClusterLinksOptions);
  peers
    .request(2 as never, WriteTxnMarkers, { markers: [] }, { timeoutMs: 1_000, connectionName: 'markers' })
    .catch(() => {});

  expect(fromUtf8(await received)).toContain('node-1@shop');
  peers.close();
});
