import { type Bus, call, every, json, queue, topic } from '@trunkline/bus';

export interface Registered {
  ready(): Promise<unknown>;
  /** Whether the message has arrived. Default: whether the handler has run with it. */
  has?(id: string): boolean;
}

export interface Pattern {
  register(bus: Bus, run: (id: string) => Promise<void>): Registered;
  /** Absent for a schedule, which runs by itself. All messages have one key, so a repeat runs before a later message. */
  readonly send?: (bus: Bus, id: string) => Promise<unknown>;
}

const KEY = { key: 'one' };
const TIMEOUT = { timeoutMs: 30_000 };
const Events = topic('events', json<string>());
const Rows = topic('rows', json<string>(), { compact: true });
const Jobs = queue('jobs', json<string>());
const TrackedJobs = queue('tracked', json<string>(), { tracked: true });
const Echo = call('echo', { request: json<string>(), reply: json<string>(), ...TIMEOUT });
const Items = call.stream('items', { request: json<string>(), item: json<string>(), ...TIMEOUT });

export const PATTERNS: Readonly<Record<string, Pattern>> = {
  events: {
    register: (bus, run) => bus.subscribe(Events, run),
    send: (bus, id) => bus.publish(Events, id, KEY),
  },
  broadcasts: {
    register: (bus, run) => bus.subscribe(Events, run, { broadcast: true }),
    send: (bus, id) => bus.publish(Events, id, KEY),
  },
  jobs: {
    register: (bus, run) => bus.work(Jobs, run),
    send: (bus, id) => bus.enqueue(Jobs, id, KEY),
  },
  'tracked jobs': {
    register: (bus, run) => bus.work(TrackedJobs, run),
    send: (bus, id) => bus.enqueue(TrackedJobs, id, KEY),
  },
  calls: {
    register: (bus, run) => bus.respond(Echo, (id) => run(id).then(() => id)),
    send: (bus, id) => bus.request(Echo, id),
  },
  streams: {
    register: (bus, run) =>
      bus.respondStream(Items, async function* (id) {
        await run(id);
        yield id;
      }),
    async send(bus, id) {
      for await (const item of bus.requestStream(Items, id)) if (item !== id) throw new Error(`received ${item}`);
    },
  },
  tables: {
    register(bus) {
      const table = bus.table(Rows);
      return { ready: () => table.ready(), has: (id) => table.get(KEY.key) === id };
    },
    send: (bus, id) => bus.publish(Rows, id, KEY),
  },
  schedules: {
    register: (bus, run) => bus.schedule('tick', every(1_000), ({ atMs }) => run(String(atMs))),
  },
};
