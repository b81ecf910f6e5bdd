import { expect } from '@jest/globals';
import { call, every, fixed, json, queue, topic } from '@trunkline/bus';
import type { BusEngine } from '@trunkline/bus/engine';
import type { Overview } from '../src/overview/api-types.js';
import { type Resources, eventually } from './overview-scenario.js';

const value = json<number>();
const [Events, Prices, Jobs] = [topic('events', value), topic('prices', value), queue('jobs', value)];
const [Media, Orders] = [queue('media', value), topic('orders', value)];
const [Resize, Scan] = [Media.jobKind('resize', value), Media.jobKind('scan', value)];
const [Placed, Refunded] = [Orders.eventKind('placed', value), Orders.eventKind('refunded', value)];
const Quote = call('quote', { request: value, reply: value });
const Late = call('late', { request: value, reply: value, timeoutMs: 200 });
const Rows = call.stream('rows', { request: value, item: value });
const Import = call.upload('import', { request: value, part: value, reply: value });

function fail(): never {
  throw new Error('the database is down');
}

/** Fails a handler of each pattern, and of one kind beside another, without a dead letter, and expects a problem for each. */
export async function runFailingHandlers(createEngine: () => BusEngine, resources: Resources) {
  const [shop, backend] = [resources.service('shop', createEngine()), resources.service('backend', createEngine())];
  const retrying = { retry: { attempts: 100, backoff: fixed(200) } };
  backend.subscribe(Events, fail, retrying);
  backend.subscribe(Prices, fail, { broadcast: true });
  backend.work(Jobs, fail, retrying);
  const waiting = { retry: { backoff: fixed(3_600_000) } };
  backend.work(Resize, () => {}, waiting);
  backend.work(Scan, fail, waiting);
  backend.subscribe(Placed, () => {}, waiting);
  backend.subscribe(Refunded, fail, waiting);
  backend.schedule('sweep', every(1_000), fail, retrying);
  backend.respond(Quote, fail);
  backend.respond(Late, () => new Promise<number>((resolve) => setTimeout(resolve, 1_000, 1)));
  backend.respondStream(Rows, async function* () {
    yield 1;
    fail();
  });
  backend.respondUpload(Import, fail);
  await Promise.all([shop.start(), backend.start()]);
  const server = await resources.console(createEngine());
  const read = async () => {
    for await (const _ of shop.requestStream(Rows, 1));
  };
  const times = (count: number, send: () => Promise<unknown>) => Promise.all(Array.from({ length: count }, send));
  await times(100, () => Promise.all([shop.enqueue(Resize, 1), shop.publish(Placed, 1)]));
  await times(6, () => Promise.all([shop.enqueue(Scan, 1), shop.publish(Refunded, 1)]));
  for (let count = 0; count < 6; count++) {
    await Promise.all([shop.publish(Events, 1), shop.publish(Prices, 1), shop.enqueue(Jobs, 1)]);
    await Promise.allSettled([shop.request(Quote, 1), shop.request(Late, 1), shop.upload(Import, 1, [1]), read()]);
  }
  const names = [
    'quote',
    'rows',
    'import',
    'events',
    'prices',
    'sweep',
    'jobs',
    'kind "refunded"',
    'kind "scan"',
    'The call late',
  ];
  await eventually<Overview>(server, '/overview', ({ problems }) => {
    const titles = problems.filter(({ kind }) => kind.endsWith('-failing')).map(({ title }) => title);
    expect(titles).toEqual(names.map((name) => expect.stringContaining(name)));
  });
}
