// A call's router in a snapshot, with one running and one waiting request. Neither may run after a restart.
import { call, json } from '@trunkline/bus';
import { Redis } from 'ioredis';
import { waitFor } from '../../../wait.mjs';
import { CENTURY_MS } from '../../application.mjs';

const Triple = call('triple', { request: json(), reply: json(), record: false, retentionMs: CENTURY_MS });
const [STATE, INDEX] = ['tl:{triple}:router:state', 'tl:{triple}:router:index'];

export async function write(store) {
  const client = new Redis(store.url);
  const { bus } = await store.startBus('shop', { announcements: false });
  await bus.respond(Triple, () => new Promise(() => {}), { concurrency: 1 }).ready();
  for (const number of [1, 2]) void bus.request(Triple, number);
  await waitFor('a waiting request', async () => (await client.zlexcount(INDEX, '[d', '(e')) === 1);
  for (const key of [STATE, INDEX]) await client.persist(key);
}

export async function read(store) {
  const client = new Redis(store.url);
  const waiting = await client.zlexcount(INDEX, '[d', '(e');
  await client.quit();
  const { bus } = await store.startBus('shop', { announcements: false });
  const ran = [];
  await bus.respond(Triple, (number) => (ran.push(number), 3 * number), { concurrency: 1 }).ready();
  return { waiting, reply: await bus.request(Triple, 4), ran };
}

export const expected = () => ({ waiting: 1, reply: 12, ran: [4] });
