// The copy of a request with `record: 'headers'`, which has no payload and must not run.
import { call, json } from '@trunkline/bus';
import { readHistory } from '@trunkline/bus/engine';
import { nodeClock } from '@trunkline/platform';
import { waitFor } from '../../../wait.mjs';
import { CENTURY_MS } from '../../application.mjs';

const Login = call('login', {
  request: json(),
  reply: json(),
  partitions: 1,
  retentionMs: CENTURY_MS,
  record: 'headers',
});

const copiesIn = (engine) => Array.fromAsync(readHistory({ engine, clock: nodeClock }, 'login', {}));

export async function write(store) {
  const [{ bus: users }, { bus: web, engine }] = [await store.startBus('users'), await store.startBus('web')];
  await engine.ensure([{ channel: 'web.inbox', partitions: 1, retentionMs: CENTURY_MS }]);
  await users.respond(Login, () => true).ready();
  await web.request(Login, 'first');
  await users.close();
  await waitFor('the copy', async () => (await copiesIn(engine)).length === 1);
}

export async function read(store) {
  const { bus, engine } = await store.startBus('web');
  const copies = (await copiesIn(engine)).map(({ value, headers }) => [value.length, headers.has('tl-record')]);
  const ran = [];
  await bus.respond(Login, (request) => ran.push(request)).ready();
  await waitFor('the copy is read', async () => (await engine.capabilities.lag('login', 'login.responders')) === 0);
  await bus.request(Login, 'second');
  return { copies, ran };
}

export const expected = () => ({ copies: [[0, true]], ran: ['second'] });
