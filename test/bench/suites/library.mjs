// The Nest library over our broker, beside what Nest teams use today: the Redis transport and BullMQ.
import { rmSync } from 'node:fs';
import { makeTopic } from '../lib/kafka-wire.mjs';
import { median, play, Role } from '../lib/measure.mjs';
import { folder, hasRedis, startBroker, startRedis } from '../lib/servers.mjs';

/** The first second of a process: two fifths of its CPU time go to V8's compilers, of our broker's too. */
const EARLY = {
  rpc1: { count: 2_500, warm: 500, inFlight: 1 },
  rpc64: { count: 12_000, warm: 6_000, inFlight: 64 },
  queue: { jobs: 20_000, warm: 2_000 },
};
/** Processes that have run for a while; the peers' have done as much. */
const LATER = {
  rpc1: { count: 5_000, warm: 20_000, inFlight: 1 },
  rpc64: { count: 100_000, warm: 100_000, inFlight: 64 },
  queue: { jobs: 100_000, warm: 100_000 },
};

async function ours(flush, { rpc1, rpc64, queue }) {
  const broker = await startBroker(flush, { 'num.partitions': 4 });
  const { port } = broker;
  const server = new Role('library-server.mjs', { port, ...queue, concurrency: 50 });
  const figures = {};
  try {
    await server.next();
    figures.rpc1 = await play('library-client.mjs', { port, what: 'call', ...rpc1 });
    figures.rpc64 = await play('library-client.mjs', { port, what: 'call', ...rpc64 });
    figures.deliver = await play('library-client.mjs', { port, what: 'deliver', count: 2_000, warm: 500, inFlight: 1 });
    const worked = server.next();
    await play('library-client.mjs', { port, what: 'jobs', count: queue.jobs, warm: queue.warm, inFlight: 64 });
    figures.queue = await worked;
  } finally {
    await server.stop();
    await broker.stop();
  }
  figures.embedded = await play('library-embedded.mjs', { flush, count: 5_000, warm: 2_000, inFlight: 1 });
  return figures;
}

async function peers({ rpc1, rpc64, queue }) {
  const redis = await startRedis();
  const { port } = redis;
  const figures = {};
  try {
    const server = new Role('nest-redis.mjs', { role: 'server', port });
    await server.next();
    figures.rpc1 = await play('nest-redis.mjs', { role: 'client', port, ...rpc1 });
    figures.rpc64 = await play('nest-redis.mjs', { role: 'client', port, ...rpc64 });
    await server.stop();
    const worker = new Role('bullmq.mjs', { role: 'worker', port, name: 'bench', ...queue, concurrency: 50 });
    await worker.next();
    const worked = worker.next();
    await play('bullmq.mjs', { role: 'producer', port, name: 'bench', ...queue, inFlight: 64 });
    figures.queue = await worked;
    await worker.stop();
  } finally {
    await redis.stop();
  }
  return figures;
}

async function bareCall({ rpc1 }) {
  const dir = folder('bare');
  const roles = [new Role('bare-call.mjs', { role: 'broker', file: `${dir}/log` })];
  try {
    const { port } = await roles[0].next();
    roles.unshift(new Role('bare-call.mjs', { role: 'responder', port }));
    await roles[0].next();
    return { rpc1: await play('bare-call.mjs', { role: 'caller', port, ...rpc1 }) };
  } finally {
    for (const role of roles) await role.stop();
    rmSync(dir, { recursive: true, force: true });
  }
}

/** The same over our broker and Kafka's protocol, with records that are ready made: no client, no bus, no JSON, no Nest. */
async function wireCall({ rpc1 }) {
  const broker = await startBroker('os');
  const { port } = broker;
  let responder;
  try {
    for (const topic of ['request', 'reply']) await makeTopic(port, topic);
    responder = new Role('raw-responder.mjs', { port, read: 'request', publish: 'reply', inFlight: 1 });
    await responder.next();
    return { rpc1: await play('raw-deliver.mjs', { port, publish: 'request', read: 'reply', ...rpc1 }) };
  } finally {
    await responder?.stop();
    await broker.stop();
  }
}

/** The goals of {@link librarySuite} once more, and how much of the first a broker and a library can have at all. */
export async function librarySteadySuite(report, runs) {
  const all = [];
  for (let run = 0; run < runs; run++) {
    const [os, bare, wire] = [await ours('os', LATER), await bareCall(LATER), await wireCall(LATER)];
    all.push({ os, bare, wire, redis: hasRedis() ? await peers(LATER) : undefined });
  }
  const nest = "Nest's Redis transport";
  const rows = [
    ['call p50, after 20,000', 'os', 'µs', 'rpc1', nest, { atMost: 0.6 }],
    ['its floor: sockets and a file alone', 'bare', 'µs', 'rpc1', nest, undefined],
    ['our broker without client and library', 'wire', 'µs', 'rpc1', nest, undefined],
    ['calls, 64 in flight, after 100,000', 'os', '1/s', 'rpc64', nest, { atLeast: 2.5 }],
    ['queue: add and work, concurrency 50, after 100,000', 'os', 'jobs/s', 'queue', 'BullMQ', { atLeast: 8 }],
  ];
  for (const [name, mode, unit, key, yardstickName, goal] of rows) {
    const figure = key === 'rpc1' ? 'p50' : 'perSecond';
    const of = (who) => all[0][who] && median(all.map((figures) => figures[who][key][figure]));
    report.add({ name, mode, unit, ours: of(mode), yardstickName, yardstick: of('redis'), goal });
  }
}

export async function librarySuite(report, runs) {
  const all = [];
  const redis = hasRedis();
  for (let run = 0; run < runs; run++) {
    all.push({
      os: await ours('os', EARLY),
      group: await ours('group-commit', EARLY),
      redis: redis ? await peers(EARLY) : undefined,
    });
  }
  const of = (pick) => median(all.map(pick));
  const peer = (pick) => (redis ? of(({ redis: figures }) => pick(figures)) : undefined);
  const rpc1 = (figures) => figures.rpc1.p50;
  const rpc64 = (figures) => figures.rpc64.perSecond;
  const queue = (figures) => figures.queue.perSecond;
  // The first goal of each is that of the first step, the second that of the client.
  const rows = [
    ['call p50, 1 in flight', 'µs', rpc1, "Nest's Redis transport", { atMost: 1.2 }],
    ['call p50, 1 in flight', 'µs', rpc1, "Nest's Redis transport", { atMost: 0.6 }],
    ['calls, 64 in flight', '1/s', rpc64, "Nest's Redis transport", { atLeast: 2.5 }],
    ['queue: add and work, concurrency 50', 'jobs/s', queue, 'BullMQ', { atLeast: 3 }],
    ['queue: add and work, concurrency 50', 'jobs/s', queue, 'BullMQ', { atLeast: 8 }],
  ];
  for (const [name, unit, pick, yardstickName, goal] of rows) {
    for (const mode of ['os', 'group']) {
      // Redis does not flush before it answers: the goal is for the same promise, group-commit is shown beside it.
      const asked = mode === 'os' && goal !== undefined ? { goal } : {};
      const ours = of((figures) => pick(figures[mode]));
      report.add({
        name,
        mode: mode === 'os' ? 'os' : 'group-commit',
        unit,
        ours,
        yardstickName,
        yardstick: peer(pick),
        ...asked,
      });
    }
  }
  report.add({
    name: 'call p50, embedded in the process',
    mode: 'os',
    unit: 'µs',
    ours: of(({ os }) => os.embedded.p50),
    yardstickName: "Nest's Redis transport",
    yardstick: peer(rpc1),
    goal: { atMost: 0.35 },
  });
  for (const mode of ['os', 'group']) {
    const ours = of((figures) => figures[mode].deliver.p50);
    report.add({ name: 'publish -> handler p50', mode: mode === 'os' ? 'os' : 'group-commit', unit: 'µs', ours });
  }
}
