// A new application with events, calls, queues and a schedule. With `embedded`, the broker runs in its process.
import { setTimeout as sleep } from 'node:timers/promises';
import { Bus, call, every, fixed, json, nodeClock, nodeRandom, queue, stderrLogger, topic } from 'trunkline/bus';
import { embedded } from 'trunkline/embedded';
import { memory } from 'trunkline/memory';
import { redis } from 'trunkline/redis';

const Orders = topic('orders', json());
const Double = call('double', { request: json(), reply: json() });
const Mail = queue('mail', json());
const Report = queue('report', json(), { tracked: true, result: json() });

/** Starts the application, and resolves with a function that uses every pattern and then closes it. */
export async function start(name, options) {
  const engine = { embedded, memory, redis }[name](options);
  const bus = new Bus({ service: 'shop', engine, clock: nodeClock, random: nodeRandom, logger: stderrLogger('error') });
  const handled = [];
  let ticks = 0;
  const failOnce = (value, { attempt }) => {
    if (attempt === 1) throw new Error('the first attempt fails');
    return value;
  };
  const handlers = [
    bus.subscribe(Orders, (value) => void handled.push(value)),
    bus.respond(Double, (value) => 2 * value),
    bus.work(Mail, (value) => void handled.push(value)),
    bus.work(Report, failOnce, { retry: { attempts: 2, backoff: fixed(10) } }),
    bus.schedule('tick', every(1_000), () => void ticks++),
  ];
  await bus.start();
  await Promise.all(handlers.map((handler) => handler.ready()));

  return async () => {
    await sleep(5_100); // A send after five seconds checks that its queue is still in the job store.
    await bus.publish(Orders, 'event', { key: 'a' });
    await bus.enqueue(Mail, 'keyed', { key: 'a' });
    await bus.enqueue(Mail, 'delayed', { delayMs: 50 });
    await bus.enqueue(Mail, 'deduplicated', { dedupeId: 'a', dedupeMs: 1_000 });
    await bus.enqueue(Report, 'result', { id: 'a' });
    handled.push(await bus.job(Report, 'a').result(), await bus.request(Double, 2));
    const isDone = () => handled.length >= 6 && ticks >= 2;
    while (!isDone()) await sleep(10);
    bus.health();
    await bus.close();
    return handled.map(String).toSorted();
  };
}
