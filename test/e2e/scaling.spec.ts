import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { type TestProcess, freePort, startBrokerProcess, startProcess } from '@trunkline/test-support';
import { seededRandom } from './cluster/random.js';

/** For a longer run: `SECONDS=60 npm run test:e2e -- scaling`. */
const SECONDS = Number(process.env['SECONDS'] ?? 10);
const SEED = Number(process.env['SEED'] ?? Date.now() % 1_000_000);
const MAX_INSTANCES = 4;

type Role = 'caller' | 'responder';

/** The statistics that an instance prints before it exits. */
interface Stats {
  readonly sent: number;
  readonly succeeded: number;
  readonly failures: readonly string[];
  readonly slowestMs: number;
}

const running: TestProcess[] = [];
let dataDir: string;
beforeEach(() => void (dataDir = mkdtempSync(join(tmpdir(), 'trunkline-scaling-'))));
afterEach(async () => {
  await Promise.all(running.splice(0).map((one) => one.kill()));
  rmSync(dataDir, { recursive: true, force: true });
}, 60_000);

async function started(starting: Promise<TestProcess>): Promise<TestProcess> {
  const process = await starting;
  running.push(process);
  return process;
}

async function stopAndReadStats(instance: TestProcess): Promise<Stats> {
  const code = await instance.stop();
  const statsLine = instance.lines.find((line) => line.startsWith('stats '));
  if (code !== 0 || statsLine === undefined)
    throw new Error(`the instance exited with ${code}:\n${instance.lines.join('\n')}`);
  return JSON.parse(statsLine.slice('stats '.length)) as Stats;
}

it(
  `loses no request while instances start and stop for ${SECONDS} s`,
  async () => {
    const randomInt = seededRandom(SEED);
    const port = await freePort();
    await started(startBrokerProcess(port, dataDir, { 'http.listener': 'off' }));
    const start = (role: Role): Promise<TestProcess> =>
      started(startProcess('test/e2e/scaling-app.mjs', [`127.0.0.1:${port}`, role]));
    const pools: Readonly<Record<Role, TestProcess[]>> = {
      responder: await Promise.all([start('responder'), start('responder')]),
      caller: await Promise.all([start('caller'), start('caller')]),
    };
    const results: Promise<Stats>[] = [];
    const changes = { started: 0, stopped: 0 };
    const untilMs = performance.now() + SECONDS * 1_000;
    // On a busy machine, a single start can take the whole time.
    while (performance.now() < untilMs || changes.started === 0 || changes.stopped === 0) {
      const role = randomInt(2) === 0 ? 'caller' : 'responder';
      const pool = pools[role];
      if (pool.length === 1 || (pool.length < MAX_INSTANCES && randomInt(2) === 0)) {
        pool.push(await start(role));
        changes.started += 1;
      } else {
        const result = stopAndReadStats(pool.splice(randomInt(pool.length), 1)[0]!);
        results.push(result);
        await result;
        changes.stopped += 1;
      }
    }
    results.push(...pools.caller.map(stopAndReadStats));
    await Promise.all(results);
    results.push(...pools.responder.map(stopAndReadStats));
    const stats = await Promise.all(results);
    const sum = (of: 'sent' | 'succeeded'): number => stats.reduce((total, each) => total + each[of], 0);
    const slowestMs = Math.max(...stats.map((each) => each.slowestMs));
    const summary = `${changes.started} instances started and ${changes.stopped} stopped in ${SECONDS} s (seed ${SEED})`;
    console.log(`${summary}: ${sum('succeeded')} of ${sum('sent')} requests succeeded, the slowest in ${slowestMs} ms`);
    expect(stats.flatMap(({ failures }) => failures).slice(0, 10)).toEqual([]);
    expect(sum('succeeded')).toBe(sum('sent'));
    expect([changes.started > 0, changes.stopped > 0, sum('sent') > SECONDS * 20]).toEqual([true, true, true]);
  },
  SECONDS * 1_000 + 120_000,
);

it('a responder-only instance survives a broker restart', async () => {
  const port = await freePort();
  const startBroker = (): Promise<TestProcess> =>
    started(startBrokerProcess(port, dataDir, { 'http.listener': 'off' }));
  const start = (role: Role): Promise<TestProcess> =>
    started(startProcess('test/e2e/scaling-app.mjs', [`127.0.0.1:${port}`, role]));
  const broker = await startBroker();
  const responder = await start('responder');
  await broker.kill();
  await startBroker();
  expect(responder.child.exitCode).toBeNull();
  const caller = await start('caller');
  const { succeeded, sent, failures } = await stopAndReadStats(caller);
  expect([succeeded, failures]).toEqual([sent, []]);
  await stopAndReadStats(responder);
});
