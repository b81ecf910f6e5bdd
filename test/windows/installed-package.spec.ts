import { exec, execFile } from 'node:child_process';
import { readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterEach, expect, it } from '@jest/globals';
import { type TestProcess, freePort, startProcess, until } from '@trunkline/test-support';

const app = process.env['TRUNKLINE_WINDOWS_APP'];
if (app === undefined) throw new Error('run these tests with "npm run test:windows"');
const CLI = 'node_modules/trunkline/apps/cli/bin/trunkline.js';
const BROKER = 'node_modules/trunkline/apps/broker/bin/trunkline-broker.js';

const running: TestProcess[] = [];
afterEach(() => Promise.all(running.splice(0).map((program) => program.kill())));

const start = (script: string, ...args: string[]): Promise<TestProcess> =>
  startProcess(join(app, script), args, {}, (program) => running.push(program));
const node = async (...args: string[]): Promise<string> =>
  (await promisify(execFile)(process.execPath, args, { cwd: app })).stdout.trim();

it('keeps a large job over a restart of the embedded engine, and writes a backup to a folder', async () => {
  const program = `
    import { Bus, json, nodeClock as clock, nodeRandom as random, queue } from 'trunkline/bus';
    import { claimCheck, folder } from 'trunkline/claims';
    import { Backups, embedded } from 'trunkline/embedded';

    const Render = queue('render', json());
    const engine = embedded({ dataDir: 'embedded data' });
    const bus = new Bus({ service: 'shop', engine, clock, random, claims: claimCheck({ store: folder('payloads') }) });
    await bus.start();
    if (process.argv[2] === 'send') {
      await bus.enqueue(Render, 'page'.repeat(500_000));
      await new Backups(folder('backups')).create(engine);
    } else {
      console.log(await new Promise((resolve) => bus.work(Render, (text) => resolve(text.length))));
    }
    await bus.close();`;
  writeFileSync(join(app, 'shop.mjs'), program);
  await node('shop.mjs', 'send');
  expect(readdirSync(join(app, 'backups'))).not.toEqual([]);
  expect(await node('shop.mjs', 'work')).toBe('2000000');
});

it('the broker locks its directory, keeps the records of a CRLF file over a kill, and deletes a topic', async () => {
  const address = `127.0.0.1:${await freePort()}`;
  const startBroker = (at: string): Promise<TestProcess> =>
    start(BROKER, 'start', '--listeners', `PLAINTEXT://${at}`, '--data-dir', join(app, 'broker data'));
  const cli = (...args: string[]): Promise<string> => node(CLI, ...args, '--brokers', address);
  const broker = await startBroker(address);
  writeFileSync(join(app, 'orders.jsonl'), '{"id":1}\r\n{"id":2}\r\n');
  await cli('topics', 'create', 'orders', '--partitions', '1');
  await cli('produce', 'orders', '-f', 'orders.jsonl');
  await expect(startBroker('127.0.0.1:0')).rejects.toThrow('locked by another process');

  await broker.kill();
  await startBroker(address);
  expect(await cli('consume', 'orders', '--value-only')).toBe('{"id":1}\n{"id":2}');
  await cli('topics', 'delete', 'orders', '--yes');
  const isDeleted = (): boolean => !readdirSync(join(app, 'broker data')).includes('orders-0');
  await until('the partition is deleted', isDeleted, 60_000);
});

it('the commands that trunkline dev suggests work in cmd.exe', async () => {
  const dev = await start(CLI, 'dev', '--port', '0', '--console-port', '0');
  await until('the hints are printed', () => dev.lines.includes('Press Ctrl-C to stop.'));
  const [setAddress, ...commands] = dev.lines.filter((line) => line.startsWith('  ') && !line.endsWith(' -f'));
  expect(setAddress).toMatch(/^ +set TRUNKLINE_BROKERS=/);
  const lines = [
    setAddress,
    ...commands.flatMap((line) => [line.replace('trunkline', `node ${CLI}`), 'if errorlevel 1 exit 1']),
  ];
  writeFileSync(join(app, 'hints.cmd'), `${lines.join('\r\n')}\r\n`);
  expect((await promisify(exec)('hints.cmd', { cwd: app })).stdout).toContain('hello Ada');
  for (const line of ['topic sample.events: received {"order":1}', 'queue sample.jobs: completed {"to":"ada"}'])
    await until(line, () => dev.lines.includes(line));
});
