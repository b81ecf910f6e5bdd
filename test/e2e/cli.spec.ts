import { mkdtempSync, readFileSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { type TestProcess, freePort, startProcess } from '@trunkline/test-support';
import { CommandLine } from './command.js';

// All tests share the broker of `trunkline dev`, and each builds on the state that the previous ones left.
describe('the CLI against "trunkline dev"', () => {
  const dir = mkdtempSync(join(tmpdir(), 'trunkline-cli-'));
  let dev: TestProcess;
  let brokers: string;

  beforeAll(async () => {
    const port = await freePort();
    brokers = `127.0.0.1:${port}`;
    dev = await startProcess('apps/cli/bin/trunkline.js', ['dev', '--port', String(port)]);
  });
  afterAll(async () => {
    await dev?.kill();
    rmSync(dir, { recursive: true, force: true });
  });

  const command = new CommandLine(() => ({ TRUNKLINE_BROKERS: brokers, XDG_CONFIG_HOME: dir }));
  const run = command.run.bind(command);
  const values = command.values.bind(command);
  const eventually = command.eventually.bind(command);

  it('has distinct exit codes for help, usage errors and failures', async () => {
    expect(await run(['topics', 'create', '--help'])).toMatchObject({ code: 0, stderr: '' });
    expect(await run(['consume', 'x', '--from', 'soon'])).toMatchObject({ code: 2, stdout: '' });
    expect(await run(['topics', 'alter', 'x'])).toMatchObject({ code: 2, stderr: expect.stringContaining('--set') });
    const unreachable = await run(['topics', 'list', '--brokers', `127.0.0.1:${await freePort()}`]);
    expect(unreachable).toMatchObject({ code: 1, stderr: expect.stringContaining('trunkline dev') });
  });

  it('creates, alters and describes topics', async () => {
    await values('topics', 'create', 'orders', '-p', '2', '--set', 'retention.ms=3600000');
    await values('topics', 'alter', 'orders', '--unset', 'retention.ms', '--set', 'max.message.bytes=5000');
    expect(await values('topics', 'describe', 'orders')).toMatchObject([
      { topic: 'orders', partitions: [{ partition: 0 }, { partition: 1 }], settings: { 'max.message.bytes': '5000' } },
    ]);
    const unconfirmed = await run(['topics', 'delete', 'orders']);
    expect(unconfirmed).toMatchObject({ code: 1, stderr: expect.stringContaining('--yes') });
  });

  it('produces and consumes messages', async () => {
    await values('produce', 'orders', '{"id":1}', '{"id":2}', '-k', 'ada', '-H', 'source=shell', '-p', '0');
    await run(['produce', 'orders', '-K', ':', '-p', '1'], { input: 'bob:three\n\ncy:four\n' });
    expect((await run(['produce', 'orderz', 'x'])).stderr).toContain('topic orderz does not exist');
    expect(await values('consume', 'orders', '-k', 'ada', '--limit', '1')).toMatchObject([
      { partition: 0, offset: 0, key: 'ada', value: '{"id":1}', headers: [{ key: 'source', value: 'shell' }] },
    ]);
    expect(await values('consume', 'orders', '--from', '1', '--until', '2')).toMatchObject([
      { offset: 1 },
      { offset: 1 },
    ]);
    expect(await values('tail', 'orders', '-n', '1')).toMatchObject([{ key: 'cy', value: 'four' }]);
    const { stdout } = await run(['consume', 'orders', '-p', '0', '--pretty', '--headers', '-n', '1']);
    expect(stdout).toMatch(/^0\/0 {2}\S+Z {2}ada\n {2}source: shell\n\{\n {2}"id": 1\n\}\n$/);
  });

  it('follows a topic until the pipe closes or SIGINT arrives', async () => {
    const closed = await run(['tail', 'sample.ticks', '-f'], { heard: (_, child) => child.stdout?.destroy() });
    expect(closed).toMatchObject({ code: 0, stderr: '' });
    const interrupted = await run(['tail', 'sample.ticks', '-f'], { heard: (_, child) => child.kill('SIGINT') });
    expect(interrupted).toMatchObject({ code: 130, stderr: '' });
  });

  it('resets and deletes groups, and doctor reports a lagging group without members', async () => {
    await values('groups', 'reset', 'mail', '--topic', 'orders', '--to', 'earliest', '--yes');
    expect(await values('groups', 'list')).toEqual([
      expect.arrayContaining([expect.objectContaining({ group: 'mail', state: 'Empty', lag: 4 })]),
    ]);
    expect(await values('doctor')).toEqual([
      expect.arrayContaining([
        expect.objectContaining({ level: 'fine', text: `broker 1 is reachable at ${brokers}` }),
        expect.objectContaining({ level: 'notice', text: 'group mail has no members and a lag of 4' }),
      ]),
    ]);
    await values('groups', 'reset', 'mail', '--to', 'latest', '--dry-run');
    await values('groups', 'reset', 'mail', '--to', '1', '--yes');
    expect((await run(['groups', 'describe', 'mail'])).stdout).toMatch(/orders +0 +1 +2 +1 +none/);
    await values('groups', 'delete', 'mail', '--yes');
    expect(await run(['groups', 'describe', 'mail'])).toMatchObject({ code: 1 });
  });

  it('sends requests, and fails on an error response', async () => {
    expect((await run(['request', 'sample.hello', '{"name":"Ada"}'])).stdout).toBe('{"text":"hello Ada"}\n');
    expect((await run(['request', 'sample.count', '3', '--stream'])).stdout).toBe('1\n2\n3\n');
    const failed = await run(['request', 'sample.hello', '{}']);
    expect(failed).toMatchObject({ code: 1, stderr: expect.stringContaining('sample.hello responded with NO_NAME') });
    const noResponder = await run(['request', 'orders', '{}', '--timeout', '300ms']);
    expect(noResponder).toMatchObject({ code: 1, stderr: expect.stringContaining('no responder for orders') });
  });

  it('lists queues and schedules, and redrives dead letters', async () => {
    const group = 'sample.jobs.workers';
    await values('produce', 'sample.jobs', '{"fail":true}', '-k', 'ada');
    await values('produce', 'sample.jobs', '{}', '--delay', '1h');
    const queue = { queue: 'sample.jobs', open: 0, workers: 1, paused: false, delayed: 1, dead: 1, sharing: 'leases' };
    await eventually(['queues'], [[queue]]);
    await values('queues', 'drain', 'sample.jobs');
    await values('produce', 'sample.jobs', '{}');
    await eventually(['queues'], [[{ ...queue, open: 1, paused: true }]]);
    await values('queues', 'resume', 'sample.jobs');
    await eventually(['queues'], [[queue]]);
    expect((await run(['queues', 'pause', 'sample.jbos'])).code).toBe(1);
    expect(await values('schedules')).toMatchObject([
      [{ schedule: 'sample.minute', workers: 1, nextMs: expect.any(Number) }],
    ]);
    expect(await values('dead', 'show', group, '--where', 'key=ada')).toMatchObject([{ error: { code: 'REJECTED' } }]);
    expect(await values('dead', 'show', group, '--where', 'key=bob')).toEqual([]);
    expect(await values('dead', 'redrive', group, '--dry-run')).toMatchObject([{ matched: 1, redriven: 0 }]);
    expect(await values('dead', 'redrive', group, '--yes')).toMatchObject([{ matched: 1, redriven: 1 }]);
    await eventually(['dead', 'list'], [[{ group, letters: 2, redriven: 1 }]]); // It failed again.
  });

  it('runs a benchmark and deletes its topics and groups', async () => {
    const results = await values('bench', '-n', '500', '--requests', '5');
    expect(results).toMatchObject([{ produce: { messages: 500 }, consume: { messages: 500 }, request: { count: 5 } }]);
    expect(JSON.stringify([await values('topics', 'list'), await values('groups', 'list')])).not.toContain('bench');
  });

  it('stores contexts readable only by their owner, and prints a completion script', async () => {
    const flags = ['--brokers', 'a:1,b:1', '--username', 'ops', '--password-stdin'];
    expect((await run(['context', 'set', 'away', ...flags], { input: 'secret\n' })).code).toBe(0);
    const file = join(dir, 'trunkline/config.json');
    expect([statSync(file).mode & 0o777, readFileSync(file, 'utf8').includes('secret')]).toEqual([0o600, true]);
    expect((await run(['context', 'list'])).stdout).toMatch(/\* +away +a:1,b:1 +no +ops\n$/);
    expect((await run(['topics', 'list', '--context', 'home'])).stderr).toContain(
      'context home does not exist (known: away)',
    );
    expect((await run(['completion', 'bash'])).stdout).toContain(
      "'/topics') words=\"list describe create alter delete",
    );
  });

  it('shuts down gracefully with its broker', async () => {
    await values('topics', 'delete', 'orders', '--yes');
    dev.child.kill('SIGINT');
    expect(await dev.ended).toBe(0);
    expect((await run(['topics', 'list'])).stderr).toContain('cannot connect to a broker');
  });
});
