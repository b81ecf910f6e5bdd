// A subscriber that is bundled with the sources of a release. It sends each event that it handles to its parent.
import { Bus, json, topic } from '@trunkline/bus';
import { kafka } from '@trunkline/engine-kafka';
import { redis } from '@trunkline/engine-redis';
import { nodeClock, nodeRandom } from '@trunkline/platform';

const url = process.argv[2];
const engine = url.startsWith('redis:') ? redis({ url }) : kafka({ brokers: [url] });
const bus = new Bus({ service: 'ledger', engine, clock: nodeClock, random: nodeRandom });
bus.subscribe(topic('postings', json()), (event) => void process.send(event));
process.on('disconnect', () => process.exit());
await bus.start();
