import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { describeUnless } from '@trunkline/test-support';
import { LOG_WORKLOAD_SETTINGS } from '../log-workloads.js';
import { type RunOptions, type RunResult, run, summarize } from '../run.js';
import { Experiment, describeOutcome } from './experiment.js';
import { selectFaults } from './faults.js';
import { networkUnavailableReason } from './network.js';
import { NetworkedNodes } from './networked-nodes.js';

/** `FAULTS=silent,link:leader-peer` selects faults by kind or name; see faults.ts. */
const FAULTS = selectFaults(process.env['FAULTS'] ?? 'all');
const SEED = Number(process.env['SEED'] ?? Date.now() % 1_000_000);
/** The upper limit only detects a hang. `npm run bench -- --only network` measures the stalls. */
const DURATION = { minMs: 5_000, maxMs: 60_000 };
const TIMEOUT_MS = 400_000;

describeUnless(networkUnavailableReason(), 'a three-node cluster on a network that drops packets', () => {
  let nodes: NetworkedNodes;
  let experiment: Experiment;
  let recorded: Promise<RunResult>;
  let endFaults = (): void => {};
  let options: RunOptions;

  beforeAll(async () => {
    // `SHARED_PORT=1` runs the controllers on the client listener.
    const sharedPort = process.env['SHARED_PORT'] === '1';
    nodes = await NetworkedNodes.start({ sharedPort, settings: LOG_WORKLOAD_SETTINGS });
    experiment = new Experiment(nodes);
    // The recorded writes, transactions, compaction and queues run through all faults, and the last test checks them.
    const recording = new Promise<void>((onRecording, onError) => {
      const faults = (): Promise<void> => {
        onRecording();
        return new Promise((resolve) => (endFaults = resolve));
      };
      options = { seed: SEED, seconds: 0, store: 'server', faults };
      recorded = run(nodes, options);
      recorded.catch(onError);
    });
    await Promise.all([recording, experiment.start()]);
  }, TIMEOUT_MS);

  afterAll(async () => {
    endFaults();
    await Promise.allSettled([experiment?.stop(), recorded]);
    await nodes?.close();
  }, TIMEOUT_MS);

  it.each(FAULTS)('serves again while the fault lasts, and rejects no send: $name', async (fault) => {
    const outcome = await experiment.run(fault, DURATION);
    process.stderr.write(`${describeOutcome(outcome)}\n`);
    if (process.env['NODE_LOGS'] === '1') for (const id of nodes.ids) console.log(`node ${id}\n${nodes.log(id, 200)}`);
    expect({ stalled: outcome.stalled, errors: outcome.errors.slice(0, 3) }).toEqual({ stalled: [], errors: [] });
  }, TIMEOUT_MS); // prettier-ignore

  it('has lost, duplicated and reordered nothing', async () => {
    endFaults();
    const result = await recorded;
    console.log(summarize(options, result));
    const { anomalies, jobs, logs, missedByGroup, errors } = result;
    expect({
      anomalies: [...anomalies, ...jobs.anomalies, ...logs!.anomalies].slice(0, 10),
      errors: [...errors, ...logs!.errors],
      reordered: experiment.reordered,
      missedByGroup,
    }).toEqual({ anomalies: [], errors: [], reordered: [], missedByGroup: 0 });
    expect(jobs.accepted).toBeGreaterThan(0);
    expect(logs!.committed).toBeGreaterThan(0);
  }, TIMEOUT_MS); // prettier-ignore
});
