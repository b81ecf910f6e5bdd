import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { type TestProcess, startProcess, until } from '@trunkline/test-support';

const WAIT_MS = 60_000;
const running: TestProcess[] = [];
let dataDir: string;

beforeEach(() => {
  dataDir = mkdtempSync(join(tmpdir(), 'trunkline-restart-'));
});
afterEach(async () => {
  for (const app of running.splice(0)) await app.kill();
  rmSync(dataDir, { recursive: true, force: true });
});

async function start(nodes: number, run: string): Promise<TestProcess> {
  const app = await startProcess('test/e2e/embedded-restart-app.mjs', [dataDir, `${nodes}`, run]);
  running.push(app);
  return app;
}

const printed = (app: TestProcess, lines: readonly string[]) =>
  until(`the application prints ${lines.join(', ')}`, () => lines.every((line) => app.lines.includes(line)), WAIT_MS);

it.each([
  { nodes: 1, exit: 'kill' },
  { nodes: 1, exit: 'stop' },
  { nodes: 3, exit: 'kill' },
] as const)('restarts without waiting for the previous process (nodes: $nodes, $exit)', async ({ nodes, exit }) => {
  const first = await start(nodes, 'first');
  await printed(first, ['event', 'job', 'scheduled']);
  await first[exit]();

  const second = await start(nodes, 'second');
  const expected = ['ready', 'response', 'event', 'job', 'delayed job', 'scheduled'];
  await printed(second, expected);
  expect(new Set(second.lines)).toEqual(new Set(expected));
});
