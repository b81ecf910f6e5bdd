// One process of a service, bundled with either version of the libraries. It runs the commands that arrive over IPC and
// reports every handler call. A `worker` registers the handlers; a `sender` only sends.
import { Bus, call, every, fixed, json, queue, topic } from '@trunkline/bus';
import { kafka } from '@trunkline/engine-kafka';
import { redis } from '@trunkline/engine-redis';
import { nodeClock, nodeRandom, stderrLogger } from '@trunkline/platform';
import { setTimeout as sleep } from 'node:timers/promises';
import { minInSync } from './in-sync.mjs';
import { serveCommands } from './serve-commands.mjs';

const { version, role, brokers, redisUrl } = JSON.parse(process.argv[2]);
const DELAY_MS = 300;
const Jobs = queue('jobs', json(), { partitions: 4, retry: { attempts: 100, backoff: fixed(1_000) } });
const Events = topic('events', json(), { partitions: 4 });
const Double = call('double', { request: json(), reply: json(), partitions: 2 });

const engine = redisUrl === undefined ? kafka({ brokers, heartbeatMs: 200 }) : redis({ url: redisUrl });
const logger = stderrLogger('warn');
const bus = new Bus({ service: 'shop', engine, clock: nodeClock, random: nodeRandom, logger });

function report(kind, payload, message) {
  const { key, attempt } = message;
  const record = { kind, ...payload, key, attempt, sentBy: message.header('sent-by'), handledBy: version };
  process.send({ record: { ...record, handledAtMs: Date.now() } });
}

function work(job, message) {
  const fails = job.failsOn === version || message.attempt <= (job.failures ?? 0);
  report(fails ? 'failure' : 'job', job, message);
  if (fails) throw new Error('planned failure');
}

const optionsFor = (id) => ({ key: id, headers: { 'sent-by': version } });
const enqueue = (job, options) => bus.enqueue(Jobs, job, { ...optionsFor(job.id), ...options });
const publish = (id) => bus.publish(Events, { id }, optionsFor(id));
const enqueueDelayed = (id) => enqueue({ id, dueAtMs: Date.now() + DELAY_MS }, { delayMs: DELAY_MS });

let schedule;
let load;
let isLoading = false;

/** Sends until it is stopped, and returns the ids of the acknowledged messages. A rejected send fails the test. */
async function sendLoad() {
  const ids = [];
  for (let count = 0; isLoading; count++) {
    const [job, delayed, event] = ['job', 'delayed', 'event'].map((kind) => `load-${version}-${kind}-${count}`);
    await Promise.all([enqueue({ id: job }), enqueueDelayed(delayed), publish(event), sleep(50)]);
    ids.push(job, delayed, event);
  }
  return ids;
}

const commands = {
  start: () => bus.start(),
  enqueue,
  enqueueDelayed,
  publish,
  request: (number) => bus.request(Double, number),
  startLoad() {
    isLoading = true;
    load = sendLoad();
    load.catch(() => {}); // stopLoad reports the error.
  },
  stopLoad() {
    isLoading = false;
    return load;
  },
  startSchedule() {
    schedule = bus.schedule('report', every(1_000), (run, message) => report('tick', run, message));
    return schedule.ready();
  },
  stopSchedule: () => schedule.close(10_000),
  health: () => bus.health(),
  deadLetters: () => Array.fromAsync(bus.deadLetters('jobs.workers').list(), ({ error }) => error),
  storedEvents: () => Array.fromAsync(bus.history(Events), ({ payload }) => payload.id),
  /** The smallest in-sync replica set of any partition. */
  minInSync: () => minInSync(bus.native()),
  drain: () => bus.drain(10_000),
};

if (role === 'worker') {
  bus.work(Jobs, work);
  bus.subscribe(Events, (event, message) => report('event', event, message));
  bus.respond(Double, (number) => ({ doubled: number * 2, handledBy: version }));
}
serveCommands(commands);
