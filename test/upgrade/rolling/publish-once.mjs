// Publishes one event to a new topic on Redis, and exits. With `isAnnounced`, it first waits for its announcement.
import { setTimeout } from 'node:timers/promises';
import { Bus, text, topic } from '@trunkline/bus';
import { redis } from '@trunkline/engine-redis';
import { nodeClock, nodeRandom } from '@trunkline/platform';

const { url, name, isAnnounced } = JSON.parse(process.argv[2]);
const engine = redis({ url });
const announcements = isAnnounced && { intervalMs: 100 };
const bus = new Bus({ service: 'importer', engine, announcements, clock: nodeClock, random: nodeRandom });
await bus.start();
await bus.publish(topic(name, text()), name);
const announced = async () => String(await engine.native().xrange('tl:{trunkline.announcements/0}:log', '-', '+'));
if (isAnnounced) while (!(await announced()).includes(`"name":"${name}"`)) await setTimeout(50);
await bus.close();
process.stdout.write('{}');
