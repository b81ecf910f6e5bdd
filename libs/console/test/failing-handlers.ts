import { expect } from '@jest/globals';
import { call, every, fixed, json, queue, topic } from '@trunkline/bus';
import type { BusEngine } from '@trunkline/bus/engine';
import type { Overview } from '../src/overview/api-types.js';
import { type Resources, eventually } from './overview-scenario.js';

const value = json<number>();
const [Events, Prices, Jobs] = [topic('events', value), topic('prices', value), queue('jobs', value)];
const Quote = call('quote', { request: value, reply: value });
const Late = call('late', { request: value, reply: value, timeoutMs: 200 });
const Rows = call.stream('rows', { request: value, item: value });
const Import = call.upload('import', { request: value, part: value, reply: value });

function fail(): never {
  throw new Error('the database is down');
}

/** Fails a handler of each pattern without a dead letter, and expects a problem for each. */
export async function runFailingHandlers(createEngine: () => BusEngine, resources: Resources) {
  const [shop, backend] = [resources.service('shop', createEngine()), resources.service('backend', createEngine())];
  const retrying = { retry: { attempts: 100, backoff: fixed(200) } };
  backend.subscribe(Events, fail, retrying);
  backend.subscribe(Prices, fail, { broadcast: true });
  backend.work(Jobs, fail, retrying);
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
  for (let count = 0; count < 6; count++) {
    await Promise.all([shop.publish(Events, 1), shop.publish(Prices, 1), shop.enqueue(Jobs, 1)]);
    await Promise.allSettled([shop.request(Quote, 1), shop.request(Late, 1), shop.upload(Import, 1, [1]), read()]);
  }
  const names = ['quote', 'rows', 'import', 'events', 'prices', 'sweep', 'jobs', 'The call late'];
  await eventually<Overview>(server, '/overview', ({ problems }) => {
    const titles = problems.filter(({ kind }) => kind.endsWith('-failing')).map(({ title }) => title);
    expect(titles).toEqual(names.map((name) => expect.stringContaining(name)));
  });
}
