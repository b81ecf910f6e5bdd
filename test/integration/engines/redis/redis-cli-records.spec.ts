import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { Bus, Reject, bytes, topic } from '@trunkline/bus';
import { redis } from '@trunkline/engine-redis';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { type RedisServer, describeUnless, startRedis, until, whyLeftOut } from '@trunkline/test-support';
import { TestCli } from '../../../../apps/cli/src/in-process.js';
import { Durations, Repeat } from '../../../cli/contracts.js';

const CONTRACTS = ['--contracts', fileURLToPath(new URL('../../../cli/contracts.ts', import.meta.url))];

describeUnless(whyLeftOut('redis-server'), 'producing and consuming with trunkline on Redis', () => {
  let server: RedisServer;
  let service: Bus;
  const cli = new TestCli(() => server.url);

  beforeAll(async () => {
    server = await startRedis();
    service = new Bus({ service: 'timer', engine: redis({ url: server.url }), clock: nodeClock, random: nodeRandom });
    service.declare(['events', 'late', 'copy', 'live'].map((name) => topic(name, bytes(), { partitions: 2 })));
    service.work(Durations, () => {
      throw new Reject('too long');
    });
    service.respondStream(Repeat, async function* (request) {
      yield request;
    });
    await service.start();
  });
  afterAll(async () => {
    await service?.close();
    await server?.close();
  });

  it('commits in a group only what was printed', async () => {
    const args = ['consume', 'events', '-g', 'shell', '--value-only'];
    await cli.output('produce', 'events', '-k', 'ada', '1', '2', '3', '4', '5');
    expect(await cli.output(...args, '-n', '2')).toBe('1\n2\n');
    expect(await cli.run(args, { closeAfterWrites: 1 })).toMatchObject({ code: 0, stdout: '3\n' });
    expect(await cli.output(...args)).toBe('4\n5\n');
    expect(await cli.output(...args)).toBe('');
  });

  it('remembers where --from latest started, and commits on Ctrl-C', async () => {
    const args = ['consume', 'late', '-g', 'shell', '--value-only', '--from', 'latest'];
    await cli.output('produce', 'late', 'old', 'older');
    expect(await cli.output(...args)).toBe('');
    await cli.output('produce', 'late', 'new');
    const command = cli.start([...args, '--follow']);
    await until('the message is printed', () => command.stdout() !== '');
    expect(await command.interrupt()).toMatchObject({ code: 130, stdout: 'new\n' });
    expect(await cli.output(...args)).toBe('');
  });

  it('follows a topic from its start', async () => {
    await cli.output('produce', 'live', 'stored');
    const command = cli.start(['consume', 'live', '--follow', '--value-only', '-n', '2']);
    await until('the stored message is printed', () => command.stdout() !== '');
    await cli.output('produce', 'live', 'new');
    expect(await command.result).toMatchObject({ code: 0, stdout: 'stored\nnew\n' });
  });

  it('imports and exports binary and null values, and rejects what Redis cannot store', async () => {
    const binary = { base64: '/wAK' };
    const records = [
      { partition: 1, key: binary, value: binary, headers: [{ key: 'Hop', value: binary }] },
      { partition: 1, key: '', value: null, headers: [] },
      { partition: 1, key: null, value: '', headers: [] },
    ];
    const produce = (lines: readonly object[]) =>
      cli.run(['produce', 'copy', '--input', 'export', '--keep-partitions'], {
        stdin: lines.map((line) => JSON.stringify(line)).join('\n'),
      });
    const hop = { key: 'hop', value: '1' };
    expect((await produce([{ value: '', headers: [hop, hop] }])).stderr).toContain('the repeated header "hop"');
    expect((await produce([{ value: '', headers: [{ ...hop, value: null }] }])).stderr).toContain('the null header');
    expect((await produce(records)).code).toBe(0);
    expect(await cli.json('consume', 'copy', '--export')).toMatchObject(records);
  });

  it('converts protobuf, finds dead letters by their queue, and joins no second group to a queue', async () => {
    await cli.output('produce', 'durations', '"90s"', ...CONTRACTS);
    const shown = await until('the job is dead', async () => {
      return (await cli.output('dead', 'show', 'durations', ...CONTRACTS)) || undefined;
    });
    expect(shown).toMatch(/REJECTED: too long\n.*\n {2}"90s"\n/);
    expect(await cli.output('request', 'repeat', '"/wA="', ...CONTRACTS)).toBe('"/wA="\n');
    const joined = await cli.run(['consume', 'durations', '-g', 'shell']);
    expect(joined).toMatchObject({ code: 2, stderr: expect.stringContaining('durations is a queue') });
  });
});
