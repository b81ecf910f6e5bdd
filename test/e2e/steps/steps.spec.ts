// Kills the pipeline and the saga of apps/examples after every effect and send, and at the start and end of every handler.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, jest } from '@jest/globals';
import {
  type TestProcess,
  freePort,
  startBrokerProcess,
  startProcess,
  startRedis,
  until,
} from '@trunkline/test-support';

jest.setTimeout(600_000);

const PIPELINE = {
  example: 'pipeline',
  scenario: 'all members complete',
  kills: 24,
  effects: ['probe', 'encode 360', 'encode 720', 'encode 1080', 'playlist 360.mp4 720.mp4 1080.mp4', 'notify'],
  failedQueues: [] as string[],
};
const FAILED_MEMBER = {
  example: 'pipeline',
  scenario: 'a member fails',
  kills: 18,
  effects: ['probe', 'encode 360', 'encode 1080'],
  failedQueues: ['video.encode', 'video.combine'],
};
const SHIPPED = {
  example: 'saga',
  scenario: 'the order ships',
  kills: 13,
  effects: ['reserve', 'charge', 'propose confirmed', 'propose cancelled'],
  failedQueues: [],
};
const LATE = {
  example: 'saga',
  scenario: 'the deadline passes',
  kills: 15,
  effects: ['reserve', 'charge', 'propose cancelled', 'refund', 'release', 'propose confirmed'],
  failedQueues: [],
};
const DECLINED = {
  example: 'saga',
  scenario: 'the card is declined',
  kills: 11,
  effects: ['reserve', 'propose cancelled', 'refund', 'release'],
  failedQueues: ['orders.steps'],
};

const MISTAKES = [
  { ...PIPELINE, mistake: 'no dedupe', points: ['sent: encode 720'], fault: 'enqueued twice: encode 720' },
  { ...LATE, mistake: 'no key', points: ['effect: charge'], fault: 'after the cancellation: charge' },
  { ...LATE, mistake: 'no check of the outcome', points: ['effect: refund'], fault: 'after the cancellation: charge' },
  { ...DECLINED, mistake: 'undo only if undecided', points: ['effect: refund'], fault: 'missing: release' },
];

type Run = { killAt?: string; entries: string[]; failedQueues: string[] };

const select = (entries: string[], type: string) =>
  entries.filter((entry) => entry.startsWith(`${type}: `)).map((entry) => entry.slice(type.length + 2));
const repeated = (items: string[]) => items.filter((item, index) => items.indexOf(item) < index);
const without = (items: string[], others: string[]) => items.filter((item) => !others.includes(item));
const from = (items: string[], first: string) => (items.includes(first) ? items.slice(items.indexOf(first)) : []);

function faultsOf({ entries, failedQueues }: Run, expected: typeof PIPELINE): string[] {
  const effects = select(entries, 'effect');
  const faults: Record<string, string[]> = {
    missing: without(expected.effects, effects),
    unexpected: without(effects, expected.effects),
    failed: without(failedQueues, expected.failedQueues),
    'not failed': without(expected.failedQueues, failedQueues),
  };
  if (expected.example === 'pipeline') {
    faults['enqueued twice'] = ['created', 'first delivery'].flatMap((type) => repeated(select(entries, type)));
    // On Redis, `seal` rejects during an outage, so its handler is retried.
    const retried = entries.includes('unavailable: split') ? ['probe'] : [];
    const sinceKill = select(entries.slice(entries.indexOf('killed') + 1), 'effect');
    faults['repeated without a crash'] = without(repeated(sinceKill), retried);
    faults['after the final job began'] = select(from(entries, 'start: combine'), 'effect').filter((effect) =>
      effect.startsWith('encode'),
    );
  } else {
    faults['after the cancellation'] = from(effects, 'propose cancelled').filter((effect) =>
      /reserve|charge/.test(effect),
    );
  }
  return Object.entries(faults).flatMap(([fault, items]) => items.map((item) => `${fault}: ${item}`));
}

const faultyRuns = (runs: Run[], expected: typeof PIPELINE) =>
  runs.map((run) => ({ ...run, faults: faultsOf(run, expected) })).filter(({ faults }) => faults.length > 0);

async function startBroker(root: string) {
  const port = await freePort();
  let broker: TestProcess;
  const start = async () =>
    void (broker = await startBrokerProcess(port, join(root, 'data'), { 'http.listener': 'off' }));
  const kill = () => broker.kill();
  await start();
  return { url: `127.0.0.1:${port}`, start, kill, close: kill };
}

describe.each([
  ['the broker', startBroker],
  ['Redis', () => startRedis()],
])('on %s', (_name, startServer) => {
  const sweeps: TestProcess[] = [];
  let root: string;
  let server: Awaited<ReturnType<typeof startServer>>;
  beforeAll(async () => {
    root = mkdtempSync(join(tmpdir(), 'trunkline-steps-'));
    server = await startServer(root);
  });
  afterAll(async () => {
    await Promise.all(sweeps.map((each) => each.kill()));
    await server.close();
    rmSync(root, { recursive: true, force: true, maxRetries: 5 });
  });

  async function sweep(settings: object, meanwhile?: (child: TestProcess) => Promise<void>): Promise<Run[]> {
    const child = await startProcess(
      'test/e2e/steps/sweep.mjs',
      [JSON.stringify({ root, address: server.url, ...settings })],
      { NODE_COMPILE_CACHE: join(root, 'compile-cache') },
    );
    sweeps.push(child);
    await meanwhile?.(child);
    if ((await child.ended) !== 0) throw new Error(child.lines.join('\n'));
    return JSON.parse(child.lines.at(-1)!) as Run[];
  }

  it.concurrent.each([PIPELINE, FAILED_MEMBER, SHIPPED, LATE, DECLINED])(
    'the $example survives each of $kills kills when $scenario',
    async (settings) => {
      const runs = await sweep(settings);
      expect(faultyRuns(runs, settings)).toEqual([]);
      expect(runs.flatMap(({ killAt }) => killAt ?? [])).toHaveLength(settings.kills);
    },
  );

  it.concurrent.each(MISTAKES)('the checks find a mistake in the $example: $mistake', async (settings) => {
    const [run] = await sweep(settings);
    expect(faultsOf(run!, settings)).toContain(settings.fault);
  });

  it.concurrent.each([
    { ...PIPELINE, points: ['sent: encode 720'] },
    { ...LATE, points: ['effect: charge'] },
  ])('three instances finish 50 runs of the $example after a kill and a crash of the server', async (settings) => {
    const own = await startServer(mkdtempSync(join(root, 'server')));
    try {
      const runs = await sweep({ ...settings, address: own.url, count: 50, survivors: 3 }, async ({ child, lines }) => {
        await until(
          'the instances have started',
          () => lines.includes('taken over') || child.exitCode !== null,
          120_000,
        );
        await own.kill();
        await own.start();
      });
      expect(faultyRuns(runs, settings)).toEqual([]);
      expect(runs).toHaveLength(50);
    } finally {
      await own.close();
    }
  });
});
