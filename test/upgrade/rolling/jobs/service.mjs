// One process of a service with queues and schedules, bundled with either version. It uses only the entry points of
// the `trunkline` package, with default engine settings. It works the queues in `works`, and reports every handler call.
//
// A job's payload tells the handler what to do:
//   durationMs   take this long
//   rows         with `hasOutput`, emit this many items, two in each attempt
//   failures     throw in this many attempts
//   failsOn      always throw in this version
//   rejectsOn    throw `Reject` in this version
//   hangsOn      in this version, or in `any`, report progress and wait for the signal
//   dueAtMs      the earliest correct start; `enqueue` adds it to a delayed job
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { Bus, Reject, every, fixed, json, nodeClock, nodeRandom, queue, stderrLogger, topic } from 'trunkline/bus';
import { kafka } from 'trunkline/kafka';
import { redis } from 'trunkline/redis';
import { minInSync } from '../in-sync.mjs';
import { serveCommands } from '../serve-commands.mjs';

const settings = JSON.parse(process.argv[2]);
const {
  version,
  brokers,
  redisUrl,
  redisOptions,
  works = [],
  workOptions,
  hasSchedule = false,
  hasOutput,
  hasSubscriber,
  jobStore,
} = settings;
const RESULT_TIMEOUT_MS = 60_000;

const engine =
  redisUrl === undefined ? kafka({ brokers, jobStore }) : redis({ url: redisUrl, jobStore, ...redisOptions });
const bus = new Bus({
  service: 'shop',
  engine,
  clock: nodeClock,
  random: nodeRandom,
  logger: stderrLogger('warn'),
});
const contracts = new Map();

/** A queue is tracked if its name starts with `tracked`. */
function queueOf(name) {
  if (!contracts.has(name)) {
    const tracking = name.startsWith('tracked') && {
      tracked: true,
      result: json(),
      ...(hasOutput && { output: json() }),
    };
    const retry = { attempts: 100, backoff: fixed(600) };
    contracts.set(name, queue(name, json(), { priorities: true, retry, ...tracking }));
  }
  return contracts.get(name);
}

/** All processes of a machine share this clock, so their runs can be put in order. */
const monotonicUs = () => Number(process.hrtime.bigint() / 1_000n);

async function work(name, job, message) {
  const { key, attempt, signal, partition, offset } = message;
  const run = { ...job, queue: name, key, attempt, sentBy: message.header('sent-by'), handledBy: version };
  const started = { pid: process.pid, partition, offset, startedAtMs: Date.now(), startedUs: monotonicUs() };
  const report = (kind) => process.send({ record: { kind, ...run, ...started, endedUs: monotonicUs() } });
  if (job.hangsOn === version || job.hangsOn === 'any') {
    if (name.startsWith('tracked')) await message.progress({ pages: 3 });
    report('hanging');
    if (!signal.aborted) await once(signal, 'abort');
    report('aborted');
    throw signal.reason;
  }
  for (let row = message.checkpoint ?? 0; hasOutput && row < (job.rows ?? 0) && row < 2 * attempt; row++) {
    await Promise.all([message.emit({ row }), message.saveCheckpoint(row + 1)]);
  }
  if (job.durationMs !== undefined) await sleep(job.durationMs);
  const fails = job.failsOn === version || attempt <= (job.failures ?? 0);
  report(fails || job.rejectsOn === version ? 'failure' : 'job');
  if (job.rejectsOn === version) throw new Reject('planned rejection');
  if (fails) throw new Error('planned failure');
  return { id: job.id, text: job.text, handledBy: version };
}

async function enqueue(name, job, options = {}) {
  const delay = options.delayMs !== undefined && { dueAtMs: Date.now() + options.delayMs };
  const id = name.startsWith('tracked') && { id: job.id };
  await bus.enqueue(queueOf(name), { ...delay, ...job }, { ...id, headers: { 'sent-by': version }, ...options });
}

async function listJobs(name) {
  const all = [];
  let cursor;
  do {
    const page = await bus.jobs(queueOf(name)).list({ cursor });
    all.push(...page.jobs);
    cursor = page.cursor;
  } while (cursor !== undefined);
  return all;
}

/** Starts a schedule whose only time within weeks is `dueAtMs`, a whole second and the 1,000th multiple of its period. */
function startRareSchedule(dueAtMs) {
  const report = ({ atMs }) => void process.send({ record: { kind: 'rare tick', atMs, handledBy: version } });
  return bus.schedule('rare', every(dueAtMs / 1_000), report).ready();
}

/** The number of jobs that still wait in the log-based store's delays. Only for the current version. */
async function leftovers(name) {
  const { jobs, lag } = engine.capabilities;
  const counts = [name, `${name}.high`].map(async (channel) => {
    const log = `${channel}.tl-delays`;
    return (await jobs.moves.delayed?.(channel, 10))?.messages.length ?? (await lag(log, `${log}.keepers`));
  });
  return (await Promise.all(counts)).reduce((sum, count) => sum + count);
}

/** Changes the configs of every topic whose name starts with one of `prefixes`. Only for the current version. */
async function alterTopics(prefixes, set) {
  const names = (await engine.capabilities.listChannels()).map(({ channel }) => channel);
  const topics = names.filter((name) => prefixes.some((prefix) => name.startsWith(prefix)));
  const changes = topics.map((name) => ({ type: 'topic', name, set }));
  (await engine.native().admin().configs.alter(changes)).check();
}

const jobOf = (name, id) => bus.job(queueOf(name), id);

for (const name of works) {
  // One job at a time shows the order in which jobs start.
  const options = { ...workOptions, ...(name.endsWith('serial') && { concurrency: 1 }) };
  bus.work(queueOf(name), (job, message) => work(name, job, message), options);
}
if (hasSubscriber) bus.subscribe(topic('orders', json()), () => {});
if (hasSchedule) {
  bus.schedule('report', every(1_000), ({ atMs }) => {
    process.send({ record: { kind: 'tick', atMs, handledBy: version, pid: process.pid, startedUs: monotonicUs() } });
  });
}

serveCommands({
  start: () => bus.start(),
  stage: (name) => engine.capabilities.jobs.moves.stageOf(name),
  delayedJobs: async (name) => (await (await engine.capabilities.jobs.find(name)).stats()).counts.delayed,
  /** Creates a queue's topic as another producer would. */
  createTopic: (channel) => engine.ensure([{ channel, partitions: 3 }]),
  minInSync: () => minInSync(engine.native()),
  leftovers,
  alterTopics,
  /** The ids of the jobs whose records the engine still has. */
  history: (name) => Array.fromAsync(bus.history(queueOf(name)), ({ payload }) => payload.id),
  enqueue,
  startRareSchedule,
  status: (name, id) => jobOf(name, id).status(),
  /** The job's result, or the code of the error. */
  result: (name, id) =>
    jobOf(name, id)
      .result({ timeoutMs: RESULT_TIMEOUT_MS })
      .catch(({ code }) => code),
  watch: (name, id) => Array.fromAsync(jobOf(name, id).watch()),
  cancel: (name, id) => jobOf(name, id).cancel(),
  runNow: (name, id) => jobOf(name, id).runNow(),
  retry: (name, id) => jobOf(name, id).retry(),
  list: listJobs,
  counts: (name) => bus.jobs(queueOf(name)).counts(),
  deadLetters: (name) => Array.fromAsync(bus.deadLetters(`${name}.workers`).list(), ({ error }) => error.text),
  health: () => bus.health(),
  drain: () => bus.drain(10_000),
});
