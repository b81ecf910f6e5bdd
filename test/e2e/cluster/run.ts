import { until } from '@trunkline/test-support';
import { type Anomaly, findAnomalies } from './checker.js';
import { seededRandom } from './random.js';
import { History } from './history.js';
import type { StoreName } from './job-queues.js';
import { type JobsResult, RecordedJobs, summarizeJobs } from './jobs.js';
import { LogWorkloads, type LogWorkloadsResult, summarizeLogWorkloads } from './log-workloads.js';
import { type FaultName, Nemesis, sleep } from './nemesis.js';
import type { Nodes } from './nodes.js';
import { Recorder, type Target, newClient, readAll } from './recorder.js';
import { createTopic } from './topics.js';

export interface RunOptions {
  readonly seed: number;
  readonly seconds: number;
  readonly store: StoreName;
  /** The faults that the seed chooses from, or a function that runs one fixed scenario instead. */
  readonly faults: readonly FaultName[] | ((nodes: Nodes, recorder: Recorder) => Promise<void>);
  /** With 1 the run may lose records, which shows that the checker detects a loss. */
  readonly acks?: -1 | 1;
  readonly topicConfigs?: Readonly<Record<string, string>>;
}

/** The result of a run. */
export interface RunResult {
  readonly anomalies: readonly Anomaly[];
  /** Acknowledged records that no member of the group saw. */
  readonly missedByGroup: number;
  readonly sends: number;
  readonly acknowledged: number;
  readonly jobs: JobsResult;
  /** Transactions and compaction. Undefined in a run that may lose records. */
  readonly logs?: LogWorkloadsResult | undefined;
  readonly injected: ReadonlyMap<FaultName, number>;
  readonly errors: readonly string[];
}

const TOPIC = 'recorded';
const PARTITIONS = 6;
const WRITERS = 3;
const BETWEEN_MS = 3_000;
const PROGRESS_TIMEOUT_MS = 60_000;
const START_TIMEOUT_MS = 200_000;
const FINISH_TIMEOUT_MS = 60_000;

/** Records client operations while faults are injected. After recovery it reads everything and checks the history. */
export async function run(nodes: Nodes, options: RunOptions): Promise<RunResult> {
  const target: Target = { bootstrap: nodes.bootstrap, topic: TOPIC, partitions: PARTITIONS };
  const admin = newClient(nodes.bootstrap, 'recorder-admin');
  await createTopic(admin, TOPIC, PARTITIONS, options.topicConfigs).finally(() => admin.close());
  const history = new History();
  const recorder = new Recorder(target, history);
  for (let index = 0; index < WRITERS; index++) recorder.write(options.acks ?? -1);
  recorder.readAssigned('alone');
  for (const name of ['member-1', 'member-2']) recorder.readInGroup(name, 'recorded-group');
  const cleanups: (() => Promise<void>)[] = [() => recorder.stop()];
  const logWorkloads = mayLose(options) ? undefined : new LogWorkloads(nodes, options.seed);
  if (logWorkloads !== undefined) cleanups.push(() => logWorkloads.close());
  try {
    await logWorkloads?.start();
    const jobs = await until(
      'the queue workload has started',
      () => RecordedJobs.start(nodes.bootstrap, options.store),
      START_TIMEOUT_MS,
    );
    cleanups.push(() => jobs.close());
    const nodeFaults = injectFaults(nodes, recorder, options);
    const workerFaults = jobs.workers.injectFaults(seededRandom(options.seed + 1), options.seconds * 1_000);
    await Promise.allSettled([nodeFaults, workerFaults]); // No worker may start after the cleanup.
    const [injected] = await Promise.all([nodeFaults, workerFaults]);
    const [logs, jobsResult] = await Promise.all([
      logWorkloads?.check(),
      waitUntilInSync(target, nodes).then(() => jobs.check()),
    ]);
    const missed = await waitForGroup(history, mayLose(options) ? 0 : FINISH_TIMEOUT_MS);
    await Promise.all(cleanups.splice(0).map((end) => end()));
    await readAll(target, history, 'end');
    return { ...resultOf(recorder, jobsResult, missed, injected), logs };
  } finally {
    await Promise.all(cleanups.map((end) => end())); // Stop the workloads even if the run failed.
  }
}

/** Whether the run may lose records, in which case there is no point in waiting for the group to see them. */
const mayLose = ({ acks, topicConfigs }: RunOptions): boolean =>
  acks === 1 || topicConfigs?.['unclean.leader.election.enable'] === 'true';

function resultOf(recorder: Recorder, jobs: JobsResult, missed: number, injected: RunResult['injected']): RunResult {
  const { history, acknowledged, errors } = recorder;
  return {
    anomalies: findAnomalies(history, new Set(['end'])),
    missedByGroup: missed,
    sends: history.sends.length,
    acknowledged,
    jobs,
    injected,
    errors,
  };
}

async function injectFaults(
  nodes: Nodes,
  recorder: Recorder,
  { seed, seconds, faults }: RunOptions,
): Promise<ReadonlyMap<FaultName, number>> {
  await waitForWrites(recorder, nodes);
  if (typeof faults === 'function') {
    await faults(nodes, recorder);
    return new Map();
  }
  const nemesis = new Nemesis(nodes, seededRandom(seed), faults);
  const endMs = performance.now() + seconds * 1_000;
  while (performance.now() < endMs) {
    await nemesis.injectFault();
    await waitForWrites(recorder, nodes); // A run without progress would prove nothing.
    await sleep(Math.min(BETWEEN_MS, Math.max(0, endMs - performance.now())));
  }
  return nemesis.injected;
}

async function waitForWrites(recorder: Recorder, nodes: Nodes): Promise<void> {
  const before = recorder.acknowledged;
  await until('writes make progress', () => recorder.acknowledged > before + PARTITIONS, PROGRESS_TIMEOUT_MS).catch(
    (reason: unknown) => {
      const logs = nodes.ids.map((id) => `--- node ${id}\n${nodes.log(id)}`).join('\n');
      throw new Error(`${String(reason)}\n${recorder.errors.slice(-5).join('\n')}\n${logs}`);
    },
  );
}

/** Waits until every partition has all its replicas in sync. */
async function waitUntilInSync({ bootstrap, topic }: Target, nodes: Nodes): Promise<void> {
  const client = newClient(bootstrap, 'recorder-calm');
  await until('every replica is in sync', async () => {
    const described = await client.admin().topics.describe([topic]);
    return described.value(topic).partitions.every(({ isr }) => isr.length === nodes.ids.length);
  }, 60_000); // prettier-ignore
  await client.close();
}

/** Returns 0 as soon as the group has caught up once. The producers keep running, so it falls behind again. */
async function waitForGroup(history: History, limitMs: number): Promise<number> {
  const hasAll = until('the group has read every record', () => missedByGroup(history) === 0, limitMs);
  return await hasAll.then(
    () => 0,
    () => missedByGroup(history),
  );
}

function missedByGroup({ sends, readings }: History): number {
  const seen = new Set(
    readings.filter(({ mode }) => mode === 'subscribe').flatMap((one) => one.seen.map(({ value }) => value)),
  );
  return sends.filter(({ outcome, value }) => outcome === 'acknowledged' && !seen.has(value)).length;
}

const SUMMARY_GROUPS = {
  lost: ['lost-write', 'unseen', 'lost-job'],
  duplicated: ['duplicate', 'two-leases', 'revived-job'],
  'out of order': ['nonmonotonic-send', 'nonmonotonic-poll', 'poll-skip', 'key-order', 'key-overlap'],
} as const;

/** A one-line summary of a run's faults and results. */
export function summarize(
  { seed, store }: RunOptions,
  { sends, acknowledged, jobs, logs, injected, anomalies, missedByGroup: missed }: RunResult,
): string {
  const kinds: readonly string[] = [...anomalies, ...jobs.anomalies].map(({ kind }) => kind);
  const counts = Object.entries(SUMMARY_GROUPS).map(([name, some]) => {
    return `${kinds.filter((kind) => (some as readonly string[]).includes(kind)).length} ${name}`;
  });
  return [
    `seed ${seed}: ${acknowledged} of ${sends} records acknowledged`,
    `${store} store: ${summarizeJobs(jobs)}`,
    [...injected].map(([fault, count]) => `${fault} ${count}`).join(', '),
    `${kinds.length} anomalies: ${counts.join(', ')}; ${missed} missed by the group`,
    ...(logs === undefined ? [] : [summarizeLogWorkloads(logs)]),
  ].join('; ');
}
