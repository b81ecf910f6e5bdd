import { expect, it } from '@jest/globals';
import { MemoryEngine } from '@trunkline/engine-memory';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { until } from '@trunkline/test-support';
import { Bus } from '../../../bus.js';
import { text } from '../../../core/contracts/codec.js';
import { queue, topic } from '../../../core/contracts/contract.js';
import type { Delivery } from '../../../core/engine.js';
import { crashLimitOf, fixed } from '../../../core/options/retry.js';

/** Reports each message with as many crashes as its payload says. */
class CrashingEngine extends MemoryEngine {
  override subscribe(...[options, deliver]: Parameters<MemoryEngine['subscribe']>) {
    if (options.mode.kind !== 'group') return super.subscribe(options, deliver);
    const crashesOf = ({ value }: Delivery) => Number(Buffer.from(value!).toString());
    return super.subscribe(options, (delivery) => deliver({ ...delivery, crashes: crashesOf(delivery) }));
  }
}

const attempts = (count: number) => ({ retry: { attempts: count } });
const BACKOFF = { retry: { backoff: fixed(1) } };

it.each<[string, number, Partial<Record<'bus' | 'queue' | 'handler' | 'job', object>>, ('job' | 'event')[]]>([
  ['the default retries', 5, {}, ['job', 'event']],
  ['only a backoff', 5, { bus: BACKOFF, queue: BACKOFF, handler: BACKOFF, job: BACKOFF }, ['job', 'event']],
  ['2 attempts', 5, { handler: attempts(2) }, ['job', 'event']],
  ['15 attempts on the handler', 15, { handler: attempts(15) }, ['job', 'event']],
  ['8 attempts on the queue or the bus', 8, { queue: attempts(8), bus: attempts(8) }, ['job', 'event']],
  ['8 attempts on the job', 8, { job: attempts(8) }, ['job']],
])('with %s, a message is dead-lettered after %i crashes', async (_, limit, options, patterns) => {
  const engine = new CrashingEngine({ jobStore: false });
  const bus = new Bus({ service: 'mail', engine, clock: nodeClock, random: nodeRandom, ...options.bus });
  const [Jobs, Events] = [queue('jobs', text(), options.queue), topic('events', text())];
  const ran: number[] = [];
  const run = (crashes: string) => void ran.push(Number(crashes));
  const handlers = [bus.work(Jobs, run, options.handler), bus.subscribe(Events, run, options.handler)];
  try {
    await bus.start();
    for (const pattern of patterns)
      for (const crashes of [`${limit - 1}`, `${limit}`])
        await (pattern === 'job' ? bus.enqueue(Jobs, crashes, options.job) : bus.publish(Events, crashes));
    const dead = () => handlers.reduce((sum, each) => sum + each.health().deadLettered, 0);
    await until('all are finished', () => ran.length + dead() === 2 * patterns.length);
    expect(ran).toEqual(patterns.map(() => limit - 1));
  } finally {
    await bus.close();
  }
});

it("a kind has its queue's crash limit, unless it states attempts", () => {
  const kinds = [
    queue('plain', text()).jobKind('a', text(), BACKOFF),
    queue('patient', text(), attempts(8)).jobKind('a', text()),
    queue('plain', text()).jobKind('a', text(), attempts(9)),
  ];
  expect(kinds.map(({ retry }) => crashLimitOf(retry))).toEqual([5, 8, 9]);
});
