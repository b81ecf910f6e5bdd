// `npm run soak -- --bus --minutes 10 --broker trunkline|kafka|redis [--seed N] [--port N]` sends jobs, events,
// requests, streams and uploads through the bus while handler processes are killed or stopped and the broker is killed.
// Every process writes to one event log, which is checked at the end. Exits with 1 if a check fails.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Bus } from '@trunkline/bus';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { JobHistory, repeatedJobs, findJobAnomalies } from '../e2e/cluster/job-history.ts';
import { broker, minutes, random, run, title, unhandled } from './harness.mjs';
import { EventLog, readEvents } from './bus/event-log.mjs';
import { MAX_ATTEMPTS, DeadJob, KeyedEvent, Job } from './bus/contracts.mjs';
import { MemberPool } from './bus/member-pool.mjs';
import { engineAt } from './bus/engine.mjs';
import { checkEvents, addJobEvents } from './bus/checker.ts';
import { Load } from './bus/load.mjs';
import { OK, outcomeOf, sleep, waitFor } from './load.mjs';
import { MemorySampler } from './memory.ts';

const RECOVERY_TIMEOUT_MS = 60_000;
const FINISH_TIMEOUT_MS = 120_000;
const DRAIN_MS = 20_000;

const dir = mkdtempSync(join(tmpdir(), 'trunkline-bus-soak-'));
process.once('exit', (code) => {
  if (code === 0) rmSync(dir, { recursive: true, force: true });
  else console.log(`event log: ${join(dir, 'events.jsonl')}`);
});

await run(soak);

async function soak() {
  const path = join(dir, 'events.jsonl');
  const eventLog = new EventLog(path, 'front');
  const engine = engineAt(broker.bootstrap);
  const bus = new Bus({ service: 'front', engine, clock: nodeClock, random: nodeRandom });
  bus.subscribe(DeadJob, ({ value }) => eventLog.write('dead-lettered', { value }));
  await bus.start();
  const pool = new MemberPool(broker.bootstrap, path, random);
  await pool.replenish();
  const [memory, stop] = [new MemorySampler(), new AbortController()];
  const load = new Load(bus, eventLog, stop.signal);
  const loaded = load.run();
  loaded.catch(() => stop.abort());
  // A fault may break the first stream or upload, and a short run has no time for another.
  await waitFor(FINISH_TIMEOUT_MS, () => load.streams.correct > 0 && load.uploads.correct > 0);

  const { counts, failure } = await injectFaults(pool, load, stop.signal);
  stop.abort();
  const loadOutcome = await outcomeOf(loaded, FINISH_TIMEOUT_MS);
  const groups = [
    [Job.name, `${Job.name}.workers`],
    [KeyedEvent.name, `${KeyedEvent.name}.member`],
    [DeadJob.name, `${DeadJob.name}.front`],
  ];
  const lag = async () => {
    const lags = await Promise.all(groups.map(([channel, group]) => engine.capabilities.lag(channel, group)));
    return lags.reduce((sum, each) => sum + each, 0);
  };
  const isHandled = await waitFor(FINISH_TIMEOUT_MS, async () => (await lag()) === 0);
  const [isBounded, memoryText] = [memory.isBounded(), memory.text()];
  const drainOutcome = await outcomeOf(bus.drain(DRAIN_MS), 2 * DRAIN_MS);
  await pool.close();
  eventLog.close();

  console.log(`soak      ${title}`);
  const injected = Object.entries(counts).map(([fault, count]) => `${count} ${fault}`);
  console.log(`faults    ${injected.join(', ')}`);
  console.log(`memory    ${memoryText}`);
  return [
    [`the load stops: ${loadOutcome}`, loadOutcome === OK],
    [`the bus recovers from each fault ${failure ?? ''}`, failure === undefined],
    [`every job and event is accepted (${load.rejected} rejected)`, load.rejected === 0 && load.accepted > 0],
    ['every job and event is handled and acknowledged', isHandled],
    ...eventLogChecks(readEvents(path)),
    [`requests: ${load.requests.text()}`, load.requests.hasOnly() && load.requests.correct > 0],
    interruptibleCheck('streams', load.streams),
    interruptibleCheck('uploads', load.uploads),
    ['memory is bounded', isBounded],
    [`the bus drains: ${drainOutcome}`, drainOutcome === OK],
    [`no unhandled rejections ${unhandled.join('; ')}`, unhandled.length === 0],
  ];
}

/** A responder can die mid-stream. The call must then fail in time, and never succeed with a partial result. */
function interruptibleCheck(name, outcomes) {
  const passed = outcomes.hasOnly('TIMED_OUT', 'STREAM_BROKEN', 'CLOSED') && outcomes.correct > 0;
  return [`${name}: ${outcomes.text()}`, passed];
}

/** The checks that are computed from the event log. */
function eventLogChecks(events) {
  const history = new JobHistory(MAX_ATTEMPTS);
  addJobEvents(events, history);
  const anomalies = findJobAnomalies(history);
  const eventCounts = checkEvents(events);
  const failures = events.filter(({ type }) => type === 'call-failed').map(({ source, text }) => `${source}: ${text}`);
  const { jobs, deadLettered } = history;
  const examples = (all) => (all.length === 0 ? '' : `: ${all.slice(0, 5).join('; ')}`);
  return [
    [
      `jobs: ${jobs.length} enqueued, ${new Set(deadLettered).size} dead-lettered, ${repeatedJobs(history)} repeated, ${anomalies.length} anomalies${examples(anomalies.map(({ kind, text }) => `${kind}: ${text}`))}`,
      anomalies.length === 0,
    ],
    [
      `events: ${eventCounts.received} received, ${eventCounts.redelivered} redelivered, ${eventCounts.lost} lost or out of order`,
      eventCounts.lost === 0,
    ],
    [`requests between members: ${failures.length} failures${examples(failures)}`, failures.length === 0],
  ];
}

/** Every 3 to 12 s, kills or gracefully stops a member, or kills the broker, and then replaces the process. */
async function injectFaults(pool, load, signal) {
  const endMs = performance.now() + minutes * 60_000;
  const counts = { 'members killed': 0, 'members stopped': 0, 'brokers killed': 0 };
  while (!signal.aborted) {
    const waitMs = 3_000 + random() * 9_000;
    if (performance.now() + waitMs > endMs) break;
    await sleep(waitMs);
    const choice = random();
    const fault = choice < 0.5 ? 'members killed' : choice < 0.7 ? 'members stopped' : 'brokers killed';
    counts[fault] += 1;
    if (fault === 'members killed') await pool.kill();
    else if (fault === 'members stopped') await pool.stopOne();
    else {
      await broker.kill();
      await sleep(random() * 3_000);
      const restart = await outcomeOf(broker.start(), RECOVERY_TIMEOUT_MS);
      if (restart !== OK) return { counts, failure: `the broker did not restart: ${restart}` };
    }
    await pool.replenish();
    const [accepted, correct] = [load.accepted, load.requests.correct];
    const hasResumed = await waitFor(
      RECOVERY_TIMEOUT_MS,
      () => load.accepted > accepted && load.requests.correct > correct,
    );
    if (!hasResumed) return { counts, failure: `no progress within ${RECOVERY_TIMEOUT_MS} ms` };
  }
  if (!signal.aborted) await sleep(Math.max(0, endMs - performance.now()));
  return { counts };
}
