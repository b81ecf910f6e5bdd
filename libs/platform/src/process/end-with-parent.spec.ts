import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { stripTypeScriptTypes } from 'node:module';
import { afterAll, describe, expect, it } from '@jest/globals';
import { terminateChild } from './end-with-parent.js';

describe('endWithParent', () => {
  const dir = mkdtempSync(join(tmpdir(), 'trunkline-parent-'));
  afterAll(() => rmSync(dir, { recursive: true, force: true }));
  const source = stripTypeScriptTypes(readFileSync(new URL('./end-with-parent.ts', import.meta.url), 'utf8'));

  /** Runs `body` after `endWithParent(200)`, as a child with or without a channel. */
  function start(body: string, channel: 'ipc' | 'ignore'): ChildProcess {
    const file = join(dir, `${Math.random()}.mjs`);
    writeFileSync(file, `${source}\nendWithParent(200);\n${body}`);
    const { NODE_OPTIONS: _ours, ...env } = process.env;
    return spawn(process.execPath, [file], { stdio: ['ignore', 'pipe', 'inherit', channel], env });
  }

  const keepRunning = "setInterval(() => {}, 1_000); process.stdout.write('up\\n');";

  it('sends SIGTERM for a graceful shutdown when the channel closes', async () => {
    const child = start(`process.on('SIGTERM', () => process.exit(7)); ${keepRunning}`, 'ipc');
    await once(child.stdout!, 'data');
    child.disconnect();
    expect(await once(child, 'exit')).toEqual([7, null]);
  });

  it('shuts down gracefully when the parent requests it', async () => {
    const child = start(`process.on('SIGTERM', () => process.exit(7)); ${keepRunning}`, 'ipc');
    await once(child.stdout!, 'data');
    terminateChild(child);
    expect(await once(child, 'close')).toEqual([7, null]);
  });

  it('kills a process that does not exit in time', async () => {
    const child = start(`process.on('SIGTERM', () => {}); ${keepRunning}`, 'ipc');
    await once(child.stdout!, 'data');
    child.disconnect();
    expect(await once(child, 'exit')).toEqual(process.platform === 'win32' ? [1, null] : [null, 'SIGKILL']);
  });

  it('lets the process write to closed pipes during shutdown', async () => {
    const writes =
      "process.on('SIGTERM', () => { process.stdout.write('bye\\n'); setTimeout(() => process.exit(7), 50); });";
    const child = start(`${writes} ${keepRunning}`, 'ipc');
    await once(child.stdout!, 'data');
    child.stdout!.destroy();
    child.disconnect();
    expect(await once(child, 'exit')).toEqual([7, null]);
  });

  it('does not keep an idle process alive, with or without a channel', async () => {
    for (const channel of ['ipc', 'ignore'] as const) {
      expect(await once(start('', channel), 'exit')).toEqual([0, null]);
    }
  });
});
