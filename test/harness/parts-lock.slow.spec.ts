// Runs the part `lockfiles` in folders whose script for it is a stand-in.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { afterEach, expect, it } from '@jest/globals';
import { describeUnless, freePort, until, whyNotPosix } from '@trunkline/test-support';

const LONG_PART = `
  import { writeFileSync } from 'node:fs';
  process.on('SIGTERM', () => {
    writeFileSync('stopped', '');
    process.exit();
  });
  console.log('started');
  setTimeout(() => {}, 60_000);`;

describeUnless(whyNotPosix('process groups'), 'the runner of parts', () => {
  const cleanups: (() => Promise<void>)[] = [];
  afterEach(() => Promise.all(cleanups.splice(0).map((cleanUp) => cleanUp())));

  function startRunner(port: number, script: string) {
    const cwd = mkdtempSync(join(tmpdir(), 'trunkline-parts-'));
    mkdirSync(join(cwd, 'scripts'));
    writeFileSync(join(cwd, 'scripts/lockfile.mjs'), script);
    const env = { ...process.env, TRUNKLINE_PARTS_PORT: String(port) };
    const child = spawn(process.execPath, [resolve('scripts/checks/main.mjs'), 'lockfiles'], { cwd, env });
    const runner = { child, cwd, output: '', closed: once(child, 'close') };
    child.stdout.on('data', (chunk) => (runner.output += chunk));
    cleanups.push(async () => {
      child.kill();
      await runner.closed;
      rmSync(cwd, { recursive: true });
    });
    return runner;
  }

  it('waits for the runner of another checkout, and continues when that is killed', async () => {
    const port = await freePort();
    const first = startRunner(port, LONG_PART);
    await until('the first part runs', () => first.output.includes('started'));
    const second = startRunner(port, '');
    await until('the second runner prints', () => second.output !== '');
    // A run on another port shows that the second has had enough time to start.
    await startRunner(await freePort(), '').closed;
    expect(second.output).toMatch(/^waiting for another run.*\n$/);

    first.child.kill('SIGKILL');
    expect(await second.closed).toEqual([0, null]);
    expect(second.output).toMatch(/=== lockfiles passed in \d+ s/);
  });

  it('leaves no part running when it is killed', async () => {
    const runner = startRunner(await freePort(), LONG_PART);
    await until('the part runs', () => runner.output.includes('started'));
    const hasStopped = () => existsSync(join(runner.cwd, 'stopped'));
    expect(hasStopped()).toBe(false);
    runner.child.kill('SIGKILL');
    await until('the part has stopped', hasStopped);
  });
});
