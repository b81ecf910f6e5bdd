import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { Bus, json, queue } from '@trunkline/bus';
import { kafka } from '@trunkline/engine-kafka';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { until } from '@trunkline/test-support';
import { type RunningCommand, TestCli, startCommand } from '../in-process.js';

let dev: RunningCommand;
let brokers = '';
const cli = new TestCli(() => brokers);
const unquoted = (line: string): string =>
  process.platform === 'win32' ? line.replaceAll(/\\(")|"/g, '$1') : line.replaceAll("'", '');

beforeAll(async () => {
  dev = startCommand(['dev', '--port', '0']);
  brokers = await until('dev is ready', () => /^ready (\S+)/.exec(dev.stdout())?.[1]);
});
afterAll(() => dev.interrupt());

describe('trunkline dev', () => {
  it('suggests commands that work, and logs a topic, a queue and a call', async () => {
    const commands = [...dev.stdout().matchAll(/^ {2}trunkline (.+)$/gm)].map(([, line]) => unquoted(line!));
    for (const command of commands) await cli.output(...command.split(' ').filter((word) => word !== '-f'));
    await until('everything is handled', () => dev.stderr().split('\n').length > 5);
    expect(dev.stderr().split('\n')).toEqual(
      expect.arrayContaining([
        'topic sample.events: received {"order":1}',
        'queue sample.jobs: completed {"to":"ada"}',
        'call sample.hello: received {"name":"Ada"}',
      ]),
    );
  });

  it('finds dead letters by the name of their queue', async () => {
    await cli.output('produce', 'sample.jobs', '{"fail":true}', '-k', 'bob');
    await until('the job is dead-lettered', async () =>
      (await cli.output('dead', 'show', 'sample.jobs')).includes('key bob'),
    );
    expect(await cli.json('dead', 'redrive', 'sample.jobs', '-w', 'key=bob', '--dry-run')).toMatchObject([
      { matched: 1 },
    ]);
    expect(await cli.output('dead', 'show', 'sample.jobs')).toMatch(/\n {8}at .*sample\.ts:\d+/);
    expect(await cli.json('dead', 'show', 'sample.jobs', '-w', 'key=bob')).toMatchObject([
      { error: { stack: expect.stringContaining('sample.ts') } },
    ]);
    expect(await cli.run(['dead', 'show', 'sample.ticks'])).toMatchObject({ code: 0, stdout: '' });
    expect(await cli.run(['dead', 'redrive', 'sample', '--yes'])).toMatchObject({ code: 1, stdout: '' });
  });

  it('retries and discards one dead letter', async () => {
    const shown = (...flags: string[]) => cli.output('dead', 'show', 'sample.jobs', '-w', 'key=bob', ...flags);
    const shownOffset = async () => /^\d+/.exec(await shown())?.[0];
    const first = (await shownOffset())!;
    expect(await cli.json('dead', 'retry', 'sample.jobs', first)).toMatchObject([{ outcome: 'redriven' }]);
    expect(await cli.output('dead', 'discard', 'sample.jobs', first, '--yes')).toContain('already redriven');
    const second = await until('it has failed again', shownOffset);
    expect((await cli.run(['dead', 'discard', 'sample.jobs', second])).code).not.toBe(0); // It needs a confirmation.
    await cli.output('dead', 'discard', 'sample.jobs', second, '--yes');
    expect(await shown()).toBe('');
    expect(await shown('--all')).toMatch(/\(redriven\)$[^]*\(discarded\)$/m);
    expect((await cli.run(['dead', 'retry', 'sample.jobs', '9'])).stderr).toContain('no dead letter at offset 9');
  });

  it('records the attempts of the sample in the journal, for the flows in the console', async () => {
    const journal = async () => (await cli.run(['consume', 'trunkline.journal', '--value-only'])).stdout;
    expect(await until('the journal is written', journal)).toContain('sample');
  });

  it('lists queues with and without "list"', async () => {
    for (const args of [['queues'], ['queues', 'list']]) {
      expect(await cli.json(...args)).toMatchObject([[{ queue: 'sample.jobs', workers: 1 }]]);
    }
    expect((await cli.run(['queues', 'lsit'])).code).toBe(2);
  });

  it("hides the bus's topics on a terminal or on request, and never from existing scripts", async () => {
    const own = ['sample.count', 'sample.events', 'sample.hello', 'sample.jobs', 'sample.ticks'];
    const listed = async (isTTY: boolean, ...flags: string[]) =>
      (await cli.run(['topics', 'list', ...flags], { isTTY })).stdout.match(/(sample|trunkline)[\w.-]+/g);
    expect(await listed(true)).toEqual(own);
    expect(await listed(false, '--hide-bus', '-o', 'json')).toEqual(own);
    for (const all of [listed(false), listed(true, '-o', 'json'), listed(true, '--internal')]) {
      expect(await all).toContain('sample.tl-schedules');
    }
  });

  it('finds workers that outnumber partitions, and has nothing to migrate for them', async () => {
    const jobs = queue('crowded', json(), { partitions: 1, sharing: 'partitions' });
    const buses = [1, 2].map(() => {
      const engine = kafka({ brokers: [brokers], heartbeatMs: 100 });
      const bus = new Bus({ service: 'shop', engine, clock: nodeClock, random: nodeRandom });
      bus.work(jobs, () => {});
      return bus;
    });
    try {
      await Promise.all(buses.map((bus) => bus.start()));
      await until('one is idle', () => buses.some((bus) => bus.health().lanes[0]?.notice?.includes('outnumber')));
      expect(await cli.output('doctor')).toContain('queue crowded has more workers (2) than partitions (1)');
    } finally {
      await Promise.all(buses.map((bus) => bus.close()));
    }
    await cli.output('produce', 'crowded', '1', '2');
    expect(await cli.output('queues')).toMatch(/crowded +2 +0 +0 +0 +partitions/);
    expect(await cli.output('queues', 'migrate', 'crowded', '--to', 'partitions')).toContain('nothing to migrate');
    expect((await cli.run(['queues', 'migrate', 'crowded'])).stderr).toContain('--to');
    expect(await cli.output('doctor')).toContain('group crowded.workers has no members and a lag of 2');
    await cli.output('groups', 'reset', 'crowded.workers', '--to', '1', '--yes');
    expect(await cli.output('groups', 'describe', 'crowded.workers')).toMatch(/crowded +0 +1 +2 +1 +none/);
    expect(await cli.output('queues')).toMatch(/crowded +1 +0 +0 +0 +partitions/);
    expect(await cli.output('consume', 'crowded', '--group', 'crowded.workers', '--value-only', '--yes')).toBe('2\n');
    expect(await cli.output('queues')).toMatch(/crowded +0 +0 +0 +0 +partitions/);
    for (const name of ['crowdde', 'sample.minute.schedule']) {
      expect((await cli.run(['queues', 'migrate', name, '--to', 'partitions'])).code).toBe(1);
    }
  });

  it('says what to do when the port is in use', async () => {
    const second = await startCommand(['dev', '--port', brokers.split(':')[1]!]).result;
    expect(second).toMatchObject({ code: 1, stderr: expect.stringContaining('is in use; choose another with --port') });
  });
});
