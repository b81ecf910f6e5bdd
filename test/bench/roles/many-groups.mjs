// Publishes events to `topics` topics in turn, and receives each through a group of its own. It times the loads that its
// parent requests. Unless `isBackground` is set, the engine's periodic commits are ordinary requests.
import { registerHooks } from 'node:module';
import { Arrivals, args, timeOnRequest } from '../lib/measure.mjs';

const { port, name, topics: topicCount, isBackground } = args();
const BACKGROUND = '{ background: true }';

// The engine has no option for this, so its code is changed as it loads.
let isChanged = false;
registerHooks({
  load(url, context, nextLoad) {
    const loaded = nextLoad(url, context);
    if (isBackground || !url.includes('/engine-kafka/dist/')) return loaded;
    const source = Buffer.from(loaded.source).toString();
    isChanged ||= source.includes(BACKGROUND);
    return { ...loaded, source: source.replaceAll(BACKGROUND, '{ background: false }') };
  },
});
const { json, topic } = await import('@trunkline/bus');
const { createBus } = await import('../lib/create-bus.mjs');
if (!isBackground && !isChanged) throw new Error(`the Kafka engine no longer commits with ${BACKGROUND}`);

const bus = createBus({ service: name, port });
const arrivals = new Arrivals();
const topics = Array.from({ length: topicCount }, (_, index) => topic(`${name}.${index}`, json()));
for (const events of topics) bus.subscribe(events, ({ id }) => arrivals.markArrived(id));
await bus.start();

let nextId = 0;
timeOnRequest(() => {
  const id = nextId++;
  return Promise.all([arrivals.waitFor(id), bus.publish(topics[id % topicCount], { id })]);
});
