import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, it } from '@jest/globals';
import { type TestProcess, describeUnless, itUnless, startProcess, until, whyLeftOut } from '@trunkline/test-support';
import { seededRandom } from '../cluster/random.js';
import { useCleanups } from './cleanups.js';
import { Journal, findAnomalies } from './journal.js';
import {
  type FileSystem,
  MockVolume,
  SURVIVALS,
  type Survival,
  cutPower,
  mockVolumesUnavailableReason,
} from './mock-volume.js';
import { type CreateSystem, brokers, embeddedBroker, redis } from './systems.js';

const CUTS = Number(process.env['CUTS'] ?? 10);
const SEED = Number(process.env['SEED'] ?? Date.now() % 1_000_000);
const TIMEOUT_MS = 180_000 + CUTS * 60_000;
/** Redis with `everysec` delays a write by up to two seconds while a sync is running. */
const UNSYNCED_MS = 3_000;

describeUnless(mockVolumesUnavailableReason(), `${CUTS} power cuts under load, with SEED=${SEED}`, () => {
  const cleanups = useCleanups();

  /** Starts a node on a volume of each type, and an app. */
  async function start(create: CreateSystem, types: readonly FileSystem[]) {
    const volumes = types.map((_, node) => new MockVolume(SEED + node));
    for (const volume of volumes) cleanups.push(() => volume.remove());
    for (const [node, volume] of volumes.entries()) await volume.format(types[node]!);
    const dir = mkdtempSync(join(tmpdir(), 'trunkline-journal-'));
    cleanups.push(() => rmSync(dir, { recursive: true }));
    const path = join(dir, 'journal');
    const system = await create(volumes.map((volume) => volume.dir));
    cleanups.push(() => system.close());
    await Promise.all(volumes.map((_, node) => system.start(node)));
    const [engine, options] = system.engine;
    const startApp = () => startProcess('test/e2e/power-cut/app.mjs', [path, engine, JSON.stringify(options)]);
    let app: TestProcess = await startApp();
    cleanups.push(() => app.kill());
    const cutTimes: number[] = [];
    const cut = async (nodes: readonly number[], survival: Survival) => {
      const kill = () => {
        cutTimes.push(Date.now());
        return Promise.all(system.isEmbedded ? [app.kill()] : nodes.map((node) => system.kill(node)));
      };
      const affected = nodes.map((node) => volumes[node]!);
      await cutPower(affected, kill, () => survival);
      await Promise.all(nodes.map((node) => system.start(node)));
      if (system.isEmbedded) app = await startApp();
    };
    return { cut, cutTimes, app: () => app, journal: new Journal(path) };
  }

  async function run(create: CreateSystem, types: readonly FileSystem[], cuts = CUTS) {
    const { cut, cutTimes, app, journal } = await start(create, types);
    const random = seededRandom(SEED);
    for (let count = 0; count < cuts; count++) {
      await journal.waitForProgress();
      await sleep(500 + random(4_000));
      // All nodes first, and then fewer.
      const first = random(types.length);
      const nodes = types.map((_, at) => (first + at) % types.length).slice(count % types.length);
      await cut(nodes, SURVIVALS[random(SURVIVALS.length)]!);
    }
    await journal.waitForProgress();
    await journal.finish(app());
    const entries = journal.read();
    console.log(`${cuts} cuts, ${journal.ids('acknowledged').length} acknowledged sends`);
    const isNearCut = (atMs: number) => cutTimes.some((cutMs) => atMs > cutMs - UNSYNCED_MS && atMs < cutMs + 500);
    return {
      anomalies: findAnomalies(entries, () => false).slice(0, 20),
      beyondLastSeconds: findAnomalies(entries, isNearCut).slice(0, 20),
      warnings: journal.ids('warning').join('\n'),
    };
  }

  it.each<[string, CreateSystem, FileSystem[]]>([
    ['embedded() on ext4', embeddedBroker, ['ext4']],
    ['one broker on XFS', brokers(), ['xfs']],
    ['three nodes', brokers(), ['ext4', 'xfs', 'ext4']],
  ])(
    'lose nothing with %s',
    async (_, create, types) => expect((await run(create, types)).anomalies).toEqual([]),
    TIMEOUT_MS,
  );

  it(
    'are detected as a loss with a broker that does not sync',
    async () => {
      const { cut, app, journal } = await start(brokers({ flush: 'os' }), ['ext4']);
      await until('sends are acknowledged', () => journal.ids('acknowledged').length > 200);
      await cut([0], { pieceBytes: 4_096, percent: 0 });
      await journal.finish(app());
      expect(findAnomalies(journal.read(), () => false)).toContainEqual(expect.stringContaining('lost: event'));
    },
    TIMEOUT_MS,
  );

  itUnless(
    whyLeftOut('redis-server'),
    'lose nothing with Redis and appendfsync always',
    async () => {
      const { anomalies, warnings } = await run(redis('always'), ['ext4']);
      expect(anomalies).toEqual([]);
      expect(warnings).not.toContain('lost data');
    },
    TIMEOUT_MS,
  );

  itUnless(
    whyLeftOut('redis-server'),
    'lose only the last seconds with Redis and appendfsync everysec, which is reported',
    async () => {
      const { anomalies, beyondLastSeconds, warnings } = await run(redis('everysec'), ['xfs'], Math.max(CUTS, 5));
      expect(anomalies).not.toEqual([]);
      expect(beyondLastSeconds).toEqual([]);
      expect(warnings).toContain('lost data: jobs/0');
    },
    TIMEOUT_MS,
  );
});
