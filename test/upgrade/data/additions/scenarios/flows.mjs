// A flow with root and cause ids whose last job is waiting, its journal, and the announcements of its process.
import { fixed, json, queue, topic } from '@trunkline/bus';
import { nodeClock } from '@trunkline/platform';
import { waitFor } from '../../../wait.mjs';

const Placed = topic('placed', json(), { partitions: 1 });
const Charges = queue('charges', json(), { partitions: 1, retry: { attempts: 2, backoff: fixed(1) } });
const Receipts = queue('receipts', json(), { partitions: 1 });

export async function write(store) {
  const { bus } = await store.startBus('checkout', { journal: true, announcements: { intervalMs: 200 } });
  const subscriber = bus.subscribe(Placed, () => bus.enqueue(Charges, 'charge'));
  const worker = bus.work(Charges, async (_job, { attempt }) => {
    if (attempt === 1) throw new Error('the bank is unavailable');
    await bus.enqueue(Receipts, 'receipt');
  });
  await Promise.all([subscriber.ready(), worker.ready()]);
  await bus.publish(Placed, 'order');
  const stored = (name) => Array.fromAsync(bus.history(topic(name, json())), ({ payload }) => payload);
  await waitFor('the charge', () => worker.health().handled === 1);
  await waitFor('the journal', async () => (await stored('trunkline.journal')).flat().length === 3);
  await waitFor('the announced counts', async () => {
    return (await stored('trunkline.announcements')).at(-1)?.handlers.every(({ handled }) => handled === 1);
  });
}

export async function read(store) {
  const { bus, engine } = await store.startBus('receipts');
  // The console shows only the handlers of processes that announced themselves just now.
  const clock = { ...nodeClock, nowMs: () => store.writtenAtMs };
  const server = await store.startConsoleServer({ bus, engine, clock, port: 0 });
  const get = async (path) => {
    const response = await fetch(`${server.origin}/api${path}`, {
      headers: { authorization: `Bearer ${server.token}` },
    });
    return await response.text();
  };
  let receipt;
  bus.work(Receipts, (_job, message) => void (receipt = message));
  await waitFor('the receipt', () => receipt !== undefined);
  let service;
  await waitFor('the last announcement', async () => {
    service = JSON.parse(await get('/services/checkout'));
    return service.handlers?.filter(({ handled }) => handled > 0).length === 2;
  });

  const events = (await get(`/flow?id=${receipt.id}&channel=receipts`))
    .match(/(?<=^data: ).*/gm)
    .map((text) => JSON.parse(text));
  const { nodes } = events.findLast((event) => event?.phase === 'done');
  const channelOf = (messageId) => nodes.find(({ id }) => id === messageId)?.channel;
  return {
    receipt: { root: channelOf(receipt.rootId), cause: channelOf(receipt.causeId) },
    flow: nodes.map(({ channel, depth, steps }) => {
      const attempts = steps.filter(({ type }) => type === 'attempt');
      return { channel, depth, attempts: attempts.map(({ outcome, error }) => error?.message ?? outcome) };
    }),
    instances: service.instances.map(({ host, status }) => ({ host, status })),
    handlers: service.handlers.map(({ name, handled, retried }) => ({ name, handled, retried })),
  };
}

export const expected = () => ({
  receipt: { root: 'placed', cause: 'charges' },
  flow: [
    { channel: 'placed', depth: 0, attempts: ['succeeded'] },
    { channel: 'charges', depth: 1, attempts: ['the bank is unavailable', 'succeeded'] },
    { channel: 'receipts', depth: 2, attempts: [] },
  ],
  instances: [{ host: 'shop-1', status: 'up' }],
  handlers: [
    { name: 'subscribe placed', handled: 1, retried: 0 },
    { name: 'work charges', handled: 1, retried: 1 },
  ],
});
