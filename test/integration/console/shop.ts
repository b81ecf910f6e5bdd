import { Bus, CallFailed, type Codec, call, fixed, json, queue, topic } from '@trunkline/bus';
import type { BusEngine } from '@trunkline/bus/engine';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { until } from '@trunkline/test-support';
import type { FlowEvent } from '../../../libs/console/src/flow/api-types.js';
import type { SearchEvent } from '../../../libs/console/src/messages/api-types.js';
import { startTestConsole } from '../../../libs/console/test/console-client.js';
import { invoiceCodec } from '../../../libs/console/test/order-proto.js';

const ONE = { partitions: 1 };
const orderCodec: Codec<{ id: string }> = {
  ...json(),
  jsonSchema: () => ({ type: 'object', properties: { id: { type: 'string', minLength: 1 } }, required: ['id'] }),
};

export const Orders = topic('orders', orderCodec, ONE);
export const Clicks = topic('clicks', json<object>(), { partitions: 3, tombstones: true });
export const Invoices = queue('invoices', invoiceCodec, { ...ONE, retry: { attempts: 2, backoff: fixed(1) } });
export const Reminders = queue('reminders', json<string>(), ONE);
export const Reports = queue('reports', json<number>(), { ...ONE, tracked: true, result: json<number>() });
export const GetInvoice = call('invoices.get', { ...ONE, request: json<string>(), reply: invoiceCodec });
export const Count = call.stream('count', { ...ONE, request: json<number>(), item: json<number>() });

export type Query = Record<string, string | number | undefined>;

/** An application that hosts the console on its own bus. An order causes a call, a job and a delayed job. */
export async function startShop(engine: BusEngine) {
  const telemetry = { journal: true, announcements: { intervalMs: 200 } };
  const bus = new Bus({ service: 'shop', engine, clock: nodeClock, random: nodeRandom, ...telemetry });
  const state = { failingOrder: '', invoices: [] as unknown[] };
  bus.declare([Clicks, Reminders]);
  bus.subscribe(Orders, async ({ id }) => {
    await bus.enqueue(Invoices, await bus.request(GetInvoice, id), { key: id });
    await bus.enqueue(Reminders, id, { delayMs: 3_600_000 });
  });
  bus.respond(GetInvoice, (order) => {
    if (order === 'unknown') throw new CallFailed('NO_ORDER', 'there is no such order');
    return { order, cents: '1250' };
  });
  bus.respondStream(Count, async function* (count) {
    for (let item = 0; item < count; item++) yield item;
  });
  bus.work(Invoices, (invoice, { key }) => {
    if (key !== null && JSON.stringify(invoice).includes(`"${state.failingOrder}"`)) throw new Error('printer on fire');
    state.invoices.push(invoice);
  });
  bus.work(Reports, (number) => number * 2);
  await bus.start();
  const api = await startTestConsole({ bus, engine });
  await until(
    'the contracts are announced',
    async () => (await api.get<unknown[]>('/messages/contracts')).length === 7,
    60_000,
  );

  const url = (path: string, query: Query) => {
    const defined = Object.entries(query).filter(([, value]) => value !== undefined);
    return `${path}?${new URLSearchParams(defined.map(([name, value]): [string, string] => [name, String(value)])).toString()}`;
  };
  const all = async <T>(path: string, query: Query) => {
    const events: T[] = [];
    for await (const event of api.events<T>(url(path, query))) events.push(event);
    return events;
  };
  return {
    bus,
    engine,
    api,
    state,
    url,
    /** The last event of a search, with the matches of all its events. */
    async search(query: Query): Promise<SearchEvent> {
      const events = await all<SearchEvent>('/messages/search', query);
      return { ...events.at(-1)!, matches: events.flatMap(({ matches }) => matches) };
    },
    flow: async (query: Query) => (await all<FlowEvent>('/flow', query)).at(-1)!,
    async close() {
      await api.close();
      await bus.close();
    },
  };
}

export type Shop = Awaited<ReturnType<typeof startShop>>;
