import { expect } from '@jest/globals';
import {
  type Bus,
  type ClaimCheck,
  type RegisteredHandler,
  Reject,
  call,
  every,
  json,
  queue,
  topic,
} from '@trunkline/bus';
import { type PayloadStore, claimCheck } from '@trunkline/claims';

/** What a scenario can observe with an operator's rights. */
export interface Probe {
  /** Whether the broker routes calls. Otherwise they travel through their topics. */
  readonly routesCalls: boolean;
  until(what: string, condition: () => boolean | Promise<boolean>): Promise<unknown>;
  /** Waits until a topic has at least this many records. */
  written(topic: string, count?: number): Promise<unknown>;
  joined(group: string): Promise<unknown>;
}

/** Two services with separate principals, so that the rights of one never cover for those of the other. */
export interface Scenario {
  /** The services that name the other one as a peer. */
  readonly withPeer?: readonly ('client' | 'server')[];
  readonly claims?: ClaimCheck;
  client(bus: Bus): void;
  server(bus: Bus): void;
  /** Runs when only the client has started. */
  beforeServer?(client: Bus): Promise<void>;
  /** Uses every operation that the plans allow. */
  run(client: Bus, probe: Probe, server: Bus): Promise<void>;
}

/** Defines a scenario whose names start with `prefix`. Its services are `<prefix>client` and `<prefix>server`. */
export type Feature = (prefix: string, isStored: boolean) => Scenario;

const POISON = -1;
/** Long enough to pass through several tiers of a delay log. */
const DELAY_MS = 1_500;

function recordIn(seen: Set<number>) {
  return (value: number): void => {
    if (value === POISON) throw new Reject('poison');
    seen.add(value);
  };
}

const managedTopic: Feature = (prefix) => {
  const events = topic(`${prefix}events`, json<number>());
  const group = `${prefix}server`;
  let attempts = 0;
  return {
    withPeer: ['server'],
    client: (bus) => bus.declare({ manages: [{ contract: events, group }] }),
    server(bus) {
      bus.declare([events]);
      bus.subscribe(events, () => (++attempts === 1 ? Promise.reject(new Reject('poison')) : undefined));
    },
    async run(client, probe, server) {
      const subscribers = client.group(events, group);
      const letters = client.deadLetters(subscribers.name);
      await server.publish(events, 1);
      await probe.written(letters.channel);
      await subscribers.drain();
      expect(await subscribers.isPaused()).toBe(true);
      await subscribers.resume();
      expect(await letters.redrive()).toMatchObject({ redriven: 1 });
      expect(await letters.redrive()).toMatchObject({ redriven: 0 });
      await probe.until('the dead letter is redelivered', () => attempts === 2);
      await probe.until('the backlog is empty', async () => (await subscribers.backlog()).events === 0);
      await subscribers.pause();
      await subscribers.moveTo('earliest');
      await subscribers.resume();
      await probe.until('the event is replayed', () => attempts === 3);
    },
  };
};

const tableAndHistory: Feature = (prefix) => {
  const prices = topic(`${prefix}prices`, json<number>(), { compact: true, tombstones: true });
  return {
    client: (bus) => bus.declare([prices]),
    server: (bus) => bus.declare({ reads: [prices] }),
    async run(client, _probe, server) {
      await client.publish(prices, 7, { key: 'tea' });
      const table = server.table(prices);
      await table.ready();
      expect(table.get('tea')).toBe(7);
      const past: unknown[] = [];
      for await (const { payload } of server.history(prices)) past.push(payload);
      expect(past).toEqual([7]);
    },
  };
};

function delayedQueue(priorities: boolean, order: 'key' | 'none'): Feature {
  return (prefix, isStored) => {
    const jobs = queue(`${prefix}jobs`, json<number>(), { priorities, retry: { attempts: 2 } });
    const seen = new Set<number>();
    return {
      client: (bus) => bus.declare([jobs]),
      server: (bus) => void bus.work(jobs, recordIn(seen), { order }),
      async beforeServer(client) {
        await client.enqueue(jobs, POISON);
        expect(await client.backlog(jobs)).toMatchObject({ jobs: 1 });
      },
      async run(client, probe) {
        if (!isStored) await probe.joined(`${jobs.name}.tl-delays.keepers`);
        await client.enqueue(jobs, 1, { delayMs: DELAY_MS });
        if (priorities) {
          if (!isStored) await probe.joined(`${jobs.name}.high.tl-delays.keepers`);
          await client.enqueue(jobs, 2, { priority: 'high' });
          await client.enqueue(jobs, 3, { priority: 'high', delayMs: DELAY_MS });
        }
        await probe.written(`${jobs.name}.workers.dead`);
        await probe.until('the jobs have run', () => seen.size === (priorities ? 3 : 1));
      },
    };
  };
}

const trackedQueue: Feature = (prefix, isStored) => {
  const reports = queue(`${prefix}reports`, json<string>(), { tracked: true, result: json<number>() });
  return {
    client: (bus) => bus.declare([reports]),
    server: (bus) =>
      void bus.work(reports, (text) => (text === '' ? Promise.reject(new Reject('poison')) : text.length)),
    async run(client, probe) {
      const failing = await client.enqueue(reports, '');
      await probe.written(`${reports.name}.workers.dead`);
      await expect(client.job(reports, failing.id).result()).rejects.toThrow('poison');
      await client.backlog(reports);
      if (!isStored) await probe.joined(`${reports.name}.tl-delays.keepers`);
      // The stored payloads of these jobs make both services take a snapshot.
      for (const id of ['a', 'b']) await client.enqueue(reports, 'x'.repeat(900_000), { id, delayMs: DELAY_MS });
      expect(await client.job(reports, 'b').result()).toBe(900_000);
      if (!isStored) await probe.written(`${reports.name}.tl-snapshots`, 2);
    },
  };
};

/** A repair reads dead letters and markers only if it lacks their positions, but a list always does. */
const lettersOf = (bus: Bus, name: string) => Array.fromAsync(bus.deadLetters(`${name}.workers`).list());

const readTrackedQueue: Feature = (prefix) => {
  const reports = queue(`${prefix}reports`, json<string>(), { tracked: true });
  let worker: RegisteredHandler;
  return {
    client: (bus) => bus.declare({ reads: [reports] }),
    server(bus) {
      bus.declare([reports]);
      worker = bus.work(reports, () => Promise.reject(new Reject('poison')));
    },
    async run(client, probe, server) {
      await server.enqueue(reports, 'a', { id: 'a' });
      await expect(client.job(reports, 'a').result()).rejects.toThrow('poison');
      await probe.written(`${reports.name}.workers.dead`);
      worker.pause();
      expect(await client.job(reports, 'a').retry()).toBe(true);
      expect(await client.backlog(reports)).toMatchObject({ jobs: 1, oldestWaitingMs: expect.any(Number) });
      const past: unknown[] = [];
      for await (const { payload } of client.history(reports)) past.push(payload);
      expect(past).toEqual(['a']);
      expect(await client.job(reports, 'a').cancel()).toBe(true);
      expect(await lettersOf(client, reports.name)).toHaveLength(1);
    },
  };
};

const managedTrackedQueue: Feature = (prefix) => {
  const reports = queue(`${prefix}reports`, json<number>(), { tracked: true });
  return {
    withPeer: ['server'],
    client: (bus) => bus.declare({ manages: [reports] }),
    server(bus) {
      bus.declare([reports]);
      bus.work(reports, () => Promise.reject(new Reject('poison')));
    },
    async run(client, probe, server) {
      const workers = client.group(reports);
      const letters = client.deadLetters(workers.name);
      await server.enqueue(reports, 1);
      await probe.written(letters.channel);
      await workers.drain();
      expect(await workers.isPaused()).toBe(true);
      expect(await letters.redrive()).toMatchObject({ redriven: 1 });
      expect(await letters.redrive()).toMatchObject({ redriven: 0 });
      expect(await client.jobs(reports).purge()).toBe(1);
    },
  };
};

const workForAnotherService: Feature = (prefix) => {
  const jobs = queue(`${prefix}jobs`, json<number>(), { tracked: true });
  const done = queue(`${prefix}done`, json<number>());
  const [seen, failed] = [new Set<number>(), new Set<number>()];
  return {
    client(bus) {
      bus.declare({ sends: [jobs], reads: [jobs], finalJobs: [done] });
      bus.onJobFailed(jobs, (job) => void failed.add(job));
    },
    server(bus) {
      bus.declare([done]);
      bus.work(jobs, recordIn(seen));
    },
    async run(client, probe) {
      const failing = await client.enqueue(jobs, POISON, { set: 'all' });
      await client.enqueue(jobs, 1, { expiresAt: new Date(1) });
      await client.jobSet(jobs, 'all').seal({ queue: done, payload: 2 });
      await client.schedules(jobs).set('often', { recurrence: every(1_000), payload: 3 });
      await probe.written(done.name);
      await probe.until('the schedule and the hook have run', () => seen.has(3) && failed.size === 2);
      expect(await client.job(jobs, failing.id).remove()).toBe(true);
      expect(await lettersOf(client, jobs.name)).toHaveLength(1);
    },
  };
};

const schedule: Feature = (prefix) => ({
  client: () => {},
  server: (bus) => void bus.schedule('tick', every(1_000), () => Promise.reject(new Reject('poison'))),
  run: async (_client, probe) => void (await probe.written(`${prefix}server.tick.schedule.workers.dead`, 2)),
});

const transactions: Feature = (prefix) => {
  const [input, output] = [topic(`${prefix}input`, json<number>()), topic(`${prefix}output`, json<number>())];
  const seen = new Set<number>();
  return {
    client(bus) {
      bus.declare([input]);
      bus.subscribe(output, recordIn(seen), { broadcast: true });
    },
    server(bus) {
      bus.declare([output]);
      bus.subscribe(
        input,
        (value, cause) => (value === 0 ? Promise.reject(new Reject('poison')) : bus.publish(output, value, { cause })),
        { transactional: true },
      );
    },
    async run(client, probe) {
      for (const value of [0, POISON, 1]) await client.publish(input, value);
      await probe.until('the output arrives', () => seen.has(1));
      await probe.written(`${input.name}.${prefix}server.dead`);
      await probe.written(`${output.name}.${prefix}client.broadcast.dead`);
    },
  };
};

const globalLimits: Feature = (prefix) => {
  const events = topic(`${prefix}events`, json<number>());
  const other = topic(`${prefix}other`, json<number>());
  const [inGroup, inProcess] = [new Set<number>(), new Set<number>()];
  return {
    client: (bus) => bus.declare([events, other]),
    server(bus) {
      bus.subscribe(events, recordIn(inGroup), { globalConcurrency: 1 });
      bus.subscribe([events, other], recordIn(inProcess), {
        broadcast: true,
        rate: { count: 10, perMs: 100, global: true },
      });
    },
    async run(client, probe) {
      for (const value of [POISON, 1]) await client.publish(events, value);
      for (const value of [POISON, 2]) await client.publish(other, value);
      await probe.until('both handlers have run', () => inGroup.has(1) && inProcess.size === 2);
      await probe.written(`${other.name}.${prefix}server.broadcast.dead`);
      for (const suffix of ['dead', 'broadcast.dead']) await probe.written(`${events.name}.${prefix}server.${suffix}`);
    },
  };
};

/** A request that no responder has accepted is cancelled at the router, or else through the control topic. */
async function cancelEarly(
  responder: RegisteredHandler,
  name: string,
  probe: Probe,
  send: (signal: AbortSignal) => Promise<unknown>,
): Promise<void> {
  const abort = new AbortController();
  responder.pause();
  const sending = send(abort.signal).catch((reason: unknown) => reason);
  if (!probe.routesCalls) await probe.written(name, 2);
  abort.abort();
  expect(await sending).toMatchObject({ code: 'ABORTED' });
  if (!probe.routesCalls) await probe.written(`${name}.control`, 2);
  responder.resume();
}

async function expectNoResponder(request: Promise<unknown>): Promise<void> {
  expect(await request.catch((reason: unknown) => reason)).toMatchObject({ code: 'NO_RESPONDER' });
}

const numbers = { request: json<number>(), reply: json<number>(), item: json<number>(), part: json<number>() };

const request: Feature = (prefix) => {
  const double = call(`${prefix}double`, numbers);
  let responder: RegisteredHandler;
  return {
    withPeer: ['server'],
    client: (bus) => bus.declare([double]),
    server: (bus) => void (responder = bus.respond(double, (value) => value * 2)),
    beforeServer: (client) => expectNoResponder(client.request(double, 0, { timeoutMs: 5_000 })),
    async run(client, probe) {
      await cancelEarly(responder, double.name, probe, (signal) => client.request(double, 1, { signal }));
      expect(await client.request(double, 2)).toBe(4);
    },
  };
};

const stream: Feature = (prefix) => {
  const count = call.stream(`${prefix}count`, numbers);
  let responder: RegisteredHandler;
  return {
    withPeer: ['client', 'server'],
    client: (bus) => bus.declare([count]),
    server: (bus) => void (responder = bus.respondStream(count, (length) => Array.from({ length }, (_, at) => at))),
    beforeServer: (client) => expectNoResponder(client.requestStream(count, 0, { timeoutMs: 5_000 }).next()),
    async run(client, probe) {
      await cancelEarly(responder, count.name, probe, (signal) => client.requestStream(count, 0, { signal }).next());
      let received = 0;
      for await (const _ of client.requestStream(count, 1_000)) received += 1;
      expect(received).toBe(1_000);
    },
  };
};

const upload: Feature = (prefix) => {
  const sum = call.upload(`${prefix}sum`, numbers);
  let responder: RegisteredHandler;
  return {
    withPeer: ['client', 'server'],
    client: (bus) => bus.declare([sum]),
    server(bus) {
      responder = bus.respondUpload(sum, async (total, { parts }) => {
        for await (const part of parts) total += part;
        return total;
      });
    },
    beforeServer: (client) => expectNoResponder(client.upload(sum, 0, [], { timeoutMs: 5_000 })),
    async run(client, probe) {
      await cancelEarly(responder, sum.name, probe, (signal) => client.upload(sum, 0, [1], { signal }));
      expect(await client.upload(sum, 1, [2, 3])).toBe(6);
    },
  };
};

/** The features whose plan depends on the store. */
export const largePayloads: Feature = (prefix) => {
  const jobs = queue(`${prefix}jobs`, json<number>(), { priorities: true });
  const objects = new Map<string, Uint8Array>();
  const store: PayloadStore = {
    put: async (key, payload) => void objects.set(key, payload),
    get: async (key) => objects.get(key),
    delete: async (key) => void objects.delete(key),
    list: async (limit, after = '') =>
      [...objects.keys()]
        .filter((key) => key > after)
        .toSorted()
        .slice(0, limit),
  };
  const has = (job: number): boolean =>
    [...objects.values()].some((bytes) => Buffer.from(bytes).toString() === `${job}`);
  return {
    claims: claimCheck({ store, thresholdBytes: 0, retentionMs: 5_000 }),
    client: (bus) => bus.declare([jobs]),
    server: (bus) => void bus.work(jobs, recordIn(new Set())),
    async run(client, probe) {
      await client.enqueue(jobs, POISON);
      await probe.written(`${jobs.name}.workers.dead`);
      await client.enqueue(jobs, 1);
      await probe.until('the payload of the finished job is removed', () => !has(1));
      expect(has(POISON)).toBe(true);
    },
  };
};

export const QUEUE_FEATURES = {
  'a queue with priorities and delays': delayedQueue(true, 'key'),
  'an unordered queue': delayedQueue(false, 'none'),
  'a tracked queue': trackedQueue,
  'a schedule': schedule,
} satisfies Record<string, Feature>;

export const CALL_FEATURES = { 'a call': request, 'a stream': stream, 'an upload': upload };

/** The features that work on every Kafka-protocol broker. */
export const FEATURES = {
  ...QUEUE_FEATURES,
  'a topic with pauses and dead letters': managedTopic,
  'a table and history': tableAndHistory,
  'transactions and a broadcast subscriber': transactions,
  ...CALL_FEATURES,
} satisfies Record<string, Feature>;

export const TRUNKLINE_FEATURES = {
  ...FEATURES,
  'a tracked queue that is read': readTrackedQueue,
  'a tracked queue that is managed': managedTrackedQueue,
  'a stored schedule, a set and a failure hook': workForAnotherService,
  'global limits and a list of topics': globalLimits,
};
