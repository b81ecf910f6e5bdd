import { spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, expect, it } from '@jest/globals';
import { type TestProcess, freePort, startProcess, until } from '@trunkline/test-support';

const PROGRAM = 'apps/broker/bin/trunkline-broker.js';
const root = mkdtempSync(join(tmpdir(), 'trunkline-commands-'));
afterAll(() => rmSync(root, { recursive: true, force: true }));

function format(...args: string[]) {
  const { status, stderr } = spawnSync(process.execPath, [PROGRAM, 'format', ...args], { env: {}, encoding: 'utf8' });
  return { status, stderr };
}

/** The properties file of a voter whose only peer never starts. */
async function voterFile(name: string): Promise<string> {
  const port = await freePort();
  const peerPort = await until('another port', () => freePort().then((other) => other !== port && other));
  const lines = [
    'node.id=7',
    `log.dirs=${join(root, name)},${join(root, `${name}-second`)}`,
    `listeners=PLAINTEXT://127.0.0.1:${port}`,
    `controller.quorum.voters=7@127.0.0.1:${port},8@127.0.0.1:${peerPort}`,
    'http.listener=off',
  ];
  writeFileSync(join(root, `${name}.properties`), lines.join('\n'));
  return join(root, `${name}.properties`);
}

describe('trunkline-broker format', () => {
  it('takes the flags of kafka-storage', async () => {
    const file = await voterFile('flags');
    expect(format('-t', 'prod', '-c', file)).toEqual({ status: 0, stderr: '' });
    const stored = readFileSync(join(root, 'flags', 'meta.properties'), 'utf8').split('\n');
    expect(stored).toEqual(expect.arrayContaining(['cluster.id=prod', 'node.id=7']));
    expect(format('-t', 'prod', '-c', file, '-g').status).toBe(0);
    expect(format('-t', 'other', '-c', file, '-g').status).toBe(1);
  });

  it('names all missing options together', () => {
    expect(format().stderr).toMatch(/requires --data-dir .*, --cluster-id, --node-id/);
  });
});

it('a broker handles SIGTERM while it waits for the other voters', async () => {
  const file = await voterFile('waiting');
  format('-t', 'prod', '-c', file);
  let node: TestProcess | undefined;
  const starting = startProcess(PROGRAM, [file], {}, (spawned) => (node = spawned)).catch(() => {});
  try {
    await until('it waits', () => node?.lines.some((line) => line.includes('no active controller yet')), 60_000);
    // Without a handler there is no exit code, and process 1 would ignore the signal.
    expect(await node!.stop()).toBe(0);
  } finally {
    await node?.kill();
    await starting;
  }
});
