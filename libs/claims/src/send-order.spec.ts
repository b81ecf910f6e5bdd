import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { type Bus, type BusOptions, TrunklineError, call, queue, text, topic } from '@trunkline/bus';
import { busInternals } from '@trunkline/bus/internal';
import { fromUtf8, sleep, utf8 } from '@trunkline/kernel';
import { BusWorld } from '@trunkline/test-support';

const Events = topic('events', text(), { partitions: 1, tombstones: true });
const KEY = { key: 'a' };

let harness: BusWorld;
beforeEach(() => void (harness = new BusWorld()));
afterEach(() => harness.close());

/** `slow 50` takes 50 ms to store, `fail 50` fails after 50 ms, and payloads of up to five bytes are sent inline. */
function busOf(options: Partial<BusOptions> = {}): Bus {
  const put = async (payload: Uint8Array) => {
    const key = fromUtf8(payload);
    const [outcome, delayMs] = key.split(' ');
    await new Promise<void>((resolve) => harness.clock.after(Number(delayMs), resolve));
    if (outcome === 'fail') throw new TrunklineError('STORE_UNAVAILABLE', 'the store is down');
    return { key, bytes: payload.byteLength, sha256: '0'.repeat(64) };
  };
  return harness.bus('shop', { claims: { overBytes: 5, put, get: async ({ key }) => utf8(key) }, ...options });
}

async function started(options?: Partial<BusOptions>): Promise<Bus> {
  const bus = busOf(options);
  bus.declare([Events]);
  await bus.start();
  return bus;
}

async function stored(): Promise<unknown[]> {
  const payloads = [];
  for await (const { payload } of (await started()).history(Events)) payloads.push(payload);
  return payloads;
}

/** Lets `ms` pass, and resolves with `sent` or the error code of each send. */
async function outcomes(sends: Promise<unknown>[], ms = 1_000): Promise<string[]> {
  const results = Promise.allSettled(sends);
  await harness.pass(ms);
  return (await results).map((result) => (result.status === 'fulfilled' ? 'sent' : result.reason.code));
}

it.each([false, true])(
  'keeps the order of a key without delaying others (validateOnSend: %s)',
  async (validateOnSend) => {
    const bus = await started({ validateOnSend });
    await outcomes([
      bus.publish(Events, 'slow 50', KEY),
      bus.publish(Events, 'small', { key: utf8('a') }),
      bus.publish(Events, 'slow 10', KEY),
      bus.publish(Events, null, KEY),
      bus.publish(Events, 'other', { key: 'b' }),
    ]);
    expect(await stored()).toEqual(['other', 'slow 50', 'small', 'slow 10', null]);
  },
);

it('stores the payloads of a key concurrently', async () => {
  const bus = await started();
  for (const payload of ['slow 50', 'slow 49', 'slow 48']) void bus.publish(Events, payload, KEY);
  await harness.pass(60);
  expect(await stored()).toEqual(['slow 50', 'slow 49', 'slow 48']);
});

it('fails only the send whose payload cannot be stored', async () => {
  const bus = await started();
  const sends = ['slow 50', 'fail 10', 'small'].map((payload) => bus.publish(Events, payload, KEY));
  expect(await outcomes(sends)).toEqual(['sent', 'STORE_UNAVAILABLE', 'sent']);
  expect(await stored()).toEqual(['slow 50', 'small']);
});

it('abandons an upload that blocks a later send for too long, and no other', async () => {
  const bus = await started({ limits: { claimBlockingMs: 100 } });
  const sends = [
    bus.publish(Events, 'slow 500', KEY),
    bus.publish(Events, 'small', KEY),
    bus.publish(Events, 'slow 600', { key: 'b' }),
  ];
  expect(await outcomes(sends)).toEqual(['STORE_UNAVAILABLE', 'sent', 'sent']);
  expect(await stored()).toEqual(['small', 'slow 600']);
});

it.each([{ maxPendingSends: 3 }, { maxPendingSendBytes: 7 }])('bounds the waiting sends by %j', async (limits) => {
  const bus = await started({ limits });
  for (let round = 0; round < 2; round++) {
    const sends = ['fail 50', 'one', 'two', 'six'].map((payload) => bus.publish(Events, payload, KEY));
    expect(await outcomes(sends)).toEqual(['STORE_UNAVAILABLE', 'sent', 'sent', 'OVERLOADED']);
    await expect(sends[3]).rejects.toThrow('sends are waiting for the claim store');
  }
});

it('sends the waiting messages before the bus closes', async () => {
  const bus = await started();
  const sends = [bus.publish(Events, 'slow 50', KEY), bus.publish(Events, 'small', KEY), bus.close()];
  await outcomes(sends);
  expect(await stored()).toEqual(['slow 50', 'small']);
});

it.each(['slow 50', 'small'])(
  'sends "%s" before the bus closes, although its topic is being created',
  async (payload) => {
    const bus = busOf();
    await bus.start();
    const { engine } = busInternals(bus).connection;
    const ensure = engine.ensure.bind(engine);
    engine.ensure = (specs) => sleep(harness.clock, 10).then(() => ensure(specs));
    const [outcome] = await outcomes([bus.publish(Events, payload, KEY), bus.close()]);
    expect({ outcome, stored: await stored() }).toEqual({ outcome: 'sent', stored: [payload] });
  },
);

const QUEUES = [
  { jobStore: true, tracked: false },
  { jobStore: true, tracked: true },
  { jobStore: false, tracked: false },
  { jobStore: false, tracked: true },
];

it.each(QUEUES)(
  'sends jobs that wait for their store before the bus closes, with %j',
  async ({ jobStore, tracked }) => {
    harness = new BusWorld({ jobStore });
    const Jobs = tracked ? queue('jobs', text(), { tracked: true }) : queue('jobs', text());
    const [sender, worker] = [await started(), busOf()];
    const sends = ['slow 50', 'small'].map((payload) => sender.enqueue(Jobs, payload, KEY));
    const closing = sender.close();
    expect(await outcomes(sends)).toEqual(['sent', 'sent']);
    await closing;
    const seen: string[] = [];
    worker.work(Jobs, (payload) => void seen.push(payload));
    await worker.start();
    await harness.pass(1_000);
    expect(seen).toEqual(['slow 50', 'small']);
  },
);

it.each(QUEUES)('keeps the order of jobs with %j', async ({ jobStore, tracked }) => {
  harness = new BusWorld({ jobStore });
  const Jobs = tracked ? queue('jobs', text(), { tracked: true }) : queue('jobs', text());
  const bus = busOf();
  const seen: string[] = [];
  bus.work(Jobs, (payload) => void seen.push(payload));
  await bus.start();
  await outcomes(['slow 50', 'small', 'slow 10'].map((payload) => bus.enqueue(Jobs, payload, KEY)));
  expect(seen).toEqual(['slow 50', 'small', 'slow 10']);
});

it('prepares the messages of an outbox in order', async () => {
  const bus = busOf();
  const rows: string[] = [];
  await outcomes(
    ['slow 50', 'small'].map((each) => bus.prepared.create(Events, each, KEY).then(() => rows.push(each))),
  );
  expect(rows).toEqual(['slow 50', 'small']);
});

it('keeps the order of requests and of uploads', async () => {
  const Echo = call('echo', { request: text(), reply: text(), record: 'payloads' });
  const Send = call.upload('send', { request: text(), part: text(), reply: text(), record: 'payloads' });
  const bus = busOf();
  const requests: Record<string, string[]> = { echo: [], send: [] };
  bus.respond(Echo, () => 'ok');
  bus.respondUpload(Send, async () => 'ok');
  await bus.start();
  await outcomes(
    ['slow 50', 'small'].flatMap((each) => [bus.request(Echo, each, KEY), bus.upload(Send, each, [], KEY)]),
  );
  for (const name of ['echo', 'send'])
    for await (const { payload } of (await started()).history(topic(name, text()))) requests[name]!.push(payload);
  expect(requests).toEqual({ echo: ['slow 50', 'small'], send: ['slow 50', 'small'] });
});
