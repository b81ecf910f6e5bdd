import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, it } from '@jest/globals';
import { describeUnless, itUnless, startProcess, whyLeftOut } from '@trunkline/test-support';
import { LOG_WORKLOAD_SETTINGS } from '../cluster/log-workloads.js';
import { networkUnavailableReason } from '../cluster/network/network.js';
import { NetworkedNodes } from '../cluster/network/networked-nodes.js';
import { type RandomInt, seededRandom } from '../cluster/random.js';
import { findTransactionAnomalies } from '../cluster/transaction-history.js';
import { RecordedTransactions } from '../cluster/transactions.js';
import { useCleanups } from './cleanups.js';
import { Journal, findAnomalies } from './journal.js';
import { type Faults, MixedFaults, type Servers } from './mixed-faults.js';
import { type FileSystem, MockVolume, mockVolumesUnavailableReason } from './mock-volume.js';
import { NetworkedRedis } from './networked-redis.js';

const MINUTES = Number(process.env['MINUTES'] ?? 5);
const SEED = Number(process.env['SEED'] ?? Date.now() % 1_000_000);
const TIMEOUT_MS = (MINUTES + 10) * 60_000;
const SENDER_PAUSE_MS = 250;
/** Small segments, so that logs roll during the run. */
const SETTINGS = { ...LOG_WORKLOAD_SETTINGS, 'log.segment.bytes': String(2 * 2 ** 20) };

const BROKER_REPORTS_LOSS = /truncating the committed|may be lost \([^)]*(events|jobs|puts|__)/;

const shuffled = <T>(items: readonly T[], random: RandomInt): T[] => {
  const rest = [...items];
  return items.map(() => rest.splice(random(rest.length), 1)[0]!);
};

const unavailable = mockVolumesUnavailableReason() ?? networkUnavailableReason();
describeUnless(unavailable, `${MINUTES} minutes of mixed faults, with SEED=${SEED}`, () => {
  const cleanups = useCleanups();

  async function createVolumes(types: readonly FileSystem[]): Promise<MockVolume[]> {
    const volumes = types.map((_, node) => new MockVolume(SEED + node));
    for (const volume of volumes) cleanups.push(() => volume.remove());
    for (const [node, volume] of volumes.entries()) await volume.format(types[node]!);
    return volumes;
  }

  /** Injects the faults in shuffled rounds, while one app sends and two handle. Returns the anomalies. */
  async function run(
    servers: Servers,
    volumes: readonly MockVolume[],
    [engine, options]: readonly [string, object],
    select: (all: MixedFaults) => Faults,
  ): Promise<string[]> {
    const journal = new Journal(join(process.env['JOURNALS'] ?? servers.dir, `${engine}-${SEED}.jsonl`));
    cleanups.push(() => servers.ids.forEach((id) => journal.note(`output of node ${id}:\n${servers.log(id, 2_000)}`)));
    const startApp = async (pause: string) => {
      const app = await startProcess('test/e2e/power-cut/app.mjs', [
        journal.path,
        engine,
        JSON.stringify(options),
        pause,
      ]);
      cleanups.push(() => app.kill());
      return app;
    };
    const apps = [await startApp(String(SENDER_PAUSE_MS)), await startApp('never')];
    const random = seededRandom(SEED);
    const faults = Object.entries(select(new MixedFaults(servers, volumes, journal, random)));
    const counts = new Map<string, number>();
    const endMs = performance.now() + MINUTES * 60_000;
    await journal.waitForProgress();
    for (let round: typeof faults = []; performance.now() < endMs; round.shift()) {
      if (round.length === 0) round = shuffled(faults, random);
      const [name, inject] = round[0]!;
      const nodes = shuffled(servers.ids, random);
      journal.note(`fault: ${name}, nodes ${nodes.join(', ')}`);
      await inject(nodes);
      await journal.waitForProgress();
      counts.set(name, (counts.get(name) ?? 0) + 1);
      await sleep(2_000 + random(8_000));
    }
    await journal.finish(apps[0]!);
    const summary = [...counts].map(([name, count]) => `${name}: ${count}`);
    const damaged = journal.ids('note').filter((text) => text.startsWith('damaged'));
    summary.push(`damaged copies: ${damaged.length}`, `acknowledged sends: ${journal.ids('acknowledged').length}`);
    console.log(summary.join('\n'));
    return [
      ...findAnomalies(journal.read(), () => false),
      // Only the topics of calls do not sync.
      ...journal.ids('warning').filter((text) => /lost data|(events|jobs)\S* has lost/.test(text)),
      ...[...journal.ids('note'), ...servers.ids.map((id) => servers.log(id, 2_000))]
        .flatMap((output) => output.split('\n'))
        .filter((line) => BROKER_REPORTS_LOSS.test(line)),
      ...apps.flatMap(({ child, lines }) =>
        (child.exitCode ?? child.signalCode) === null ? [] : [`an app exited: ${lines.join('\n')}`],
      ),
    ].slice(0, 20);
  }

  it(
    'lose nothing on three nodes',
    async () => {
      const volumes = await createVolumes(['ext4', 'xfs', 'ext4']);
      const dataDirs = volumes.map(({ dir }) => join(dir, 'data'));
      const nodes = await NetworkedNodes.start({ dataDirs, settings: SETTINGS });
      cleanups.push(() => nodes.close());
      const transactions = new RecordedTransactions(nodes, SEED);
      cleanups.push(() => transactions.close());
      await transactions.start();
      const anomalies = await run(nodes, volumes, ['kafka', { brokers: nodes.bootstrap.split(',') }], (all) => ({
        ...all.general(),
        ...all.ofCluster(nodes.bootstrap),
      }));
      const history = await transactions.finish();
      const committed = history.transactions.filter(({ outcome }) => outcome === 'committed');
      console.log(`committed transactions: ${committed.length}`);
      expect([...anomalies, ...findTransactionAnomalies(history).slice(0, 20), ...transactions.errors]).toEqual([]);
    },
    TIMEOUT_MS,
  );

  itUnless(
    whyLeftOut('redis-server'),
    'lose nothing on Redis with appendfsync always',
    async () => {
      const volumes = await createVolumes(['ext4']);
      const redis = new NetworkedRedis(volumes[0]!.dir);
      cleanups.push(() => redis.close());
      await redis.start(1);
      expect(await run(redis, volumes, ['redis', { url: redis.url }], (all) => all.general())).toEqual([]);
    },
    TIMEOUT_MS,
  );
});
