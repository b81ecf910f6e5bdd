import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, describe, expect, it } from '@jest/globals';
import { Bus, type BusEngine, type Message, bytes, call, combined, queue, topic } from '@trunkline/bus';
import { claimCheck, folder } from '@trunkline/claims';
import { embedded } from '@trunkline/engine-embedded';
import { kafka } from '@trunkline/engine-kafka';
import { redis } from '@trunkline/engine-redis';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { describeUnless, freePort, startRedis, until, whyLeftOut } from '@trunkline/test-support';
import { startTrunkline } from '../../../conformance/engines/trunkline-process.js';

const CLAIMED_BYTES = 500_000;
/** In one read of a socket, in several, and in the claim store. */
const SIZES = [10, 300_000, CLAIMED_BYTES + 1];
const PLACES = ['event', 'job', 'request'].flatMap((pattern) => [pattern, `${pattern} raw`, `${pattern} key`]);

const claimsFolder = mkdtempSync(join(tmpdir(), 'trunkline-claims-'));
let bus: Bus;
let count = 0;
afterEach(() => bus.close());
afterAll(() => rmSync(claimsFolder, { recursive: true }));

/** Sends each size through each pattern, and returns the classes that arrived, by where they arrived. */
async function receivedClasses(engine: BusEngine): Promise<Record<string, string>> {
  const classes = new Map<string, Set<string>>();
  const note = (place: string, value: Uint8Array | null): void => {
    if (value !== null) classes.set(place, (classes.get(place) ?? new Set()).add(value.constructor.name));
  };
  let handled = 0;
  const handler = (pattern: string) => (payload: Uint8Array, message: Message) => {
    note(pattern, payload);
    note(`${pattern} raw`, message.raw);
    note(`${pattern} key`, message.keyBytes);
    handled += 1;
    return payload;
  };
  const Events = topic(`events-${++count}`, bytes());
  const Jobs = queue(`jobs-${count}`, bytes(), { tracked: true, result: bytes() });
  const Echo = call(`echo-${count}`, { request: bytes(), reply: bytes() });
  const claims = claimCheck({ store: folder(claimsFolder), thresholdBytes: CLAIMED_BYTES });
  bus = new Bus({ service: 'shop', engine, claims, clock: nodeClock, random: nodeRandom });
  bus.subscribe(Events, (payload, message) => void handler('event')(payload, message));
  bus.work(Jobs, (payload, message) => handler('job')(payload, message).subarray(0, 10));
  bus.respond(Echo, handler('request'));
  await bus.start();
  for (const size of SIZES) {
    const payload = new Uint8Array(size);
    await bus.publish(Events, payload, { key: 'k' });
    const { id } = await bus.enqueue(Jobs, payload, { key: 'k' });
    note('result', await bus.job(Jobs, id).result());
    note('reply', await bus.request(Echo, payload, { key: 'k' }));
  }
  await until('all are handled', () => handled === 3 * SIZES.length, 30_000);
  for await (const { payload } of bus.history(Events)) note('history', payload);
  return Object.fromEntries([...classes].map(([place, names]) => [place, [...names].join(' and ')]));
}

const everywhere = (name: string) =>
  Object.fromEntries([...PLACES, 'result', 'reply', 'history'].map((place) => [place, name]));

describe('kafka()', () => {
  let brokers: string[];
  let broker: { close(): Promise<void> };
  beforeAll(async () => {
    const port = await freePort();
    broker = await startTrunkline(port);
    brokers = [`127.0.0.1:${port}`];
  }, 120_000);
  afterAll(() => broker.close());

  it.each(['none', 'snappy'] as const)('delivers a Buffer at every size, with compression %s', async (compression) => {
    expect(await receivedClasses(kafka({ brokers, compression }))).toEqual(everywhere('Buffer'));
  });

  it('leaves the class of the other engine of combined() as it is', async () => {
    const engine = combined({ topics: kafka({ brokers }), rest: embedded({ memory: true }) });
    const ofTopics = { event: 'Buffer', 'event raw': 'Buffer', 'event key': 'Buffer', history: 'Buffer' };
    expect(await receivedClasses(engine)).toEqual({ ...everywhere('Uint8Array'), ...ofTopics });
  });
});

describeUnless(whyLeftOut('redis-server'), 'redis()', () => {
  let server: Awaited<ReturnType<typeof startRedis>>;
  beforeAll(async () => void (server = await startRedis()));
  afterAll(() => server.close());

  it('delivers a Buffer at every size', async () => {
    expect(await receivedClasses(redis({ url: server.url }))).toEqual(everywhere('Buffer'));
  });
});

it('embedded() delivers a plain Uint8Array at every size', async () => {
  expect(await receivedClasses(embedded({ memory: true }))).toEqual(everywhere('Uint8Array'));
});
