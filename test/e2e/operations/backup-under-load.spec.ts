import { expect, it } from '@jest/globals';
import { json, queue } from '@trunkline/bus';
import { S3Server, freePort, startBrokerProcess, startProcess, until } from '@trunkline/test-support';
import { CommandLine } from '../command.js';
import { RecoveryApp } from '../recovery-app.js';
import { type Connection, afterTest, connect, scratch } from '../backup/fixture.js';
import { expectWholeTransfers, repeat, startBus, startTransfers } from '../backup/load.js';

const QUEUES = Array.from({ length: 24 }, (_, index) => queue(`step-${index}`, json<number>()));
const CREDENTIALS = { accessKeyId: 'test-key', secretAccessKey: 'test-secret' };
const LOCATION = 's3://backups/shop';
/** The only settings that differ from the defaults: ACLs need an authorizer. */
const SETTINGS = {
  'http.listener': 'off',
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users': 'User:ANONYMOUS',
};

/** Each job writes its number to the topic `done`. */
function startWorker(bootstrap: string, { send }: Connection) {
  return startBus(bootstrap, (bus) => {
    for (const each of QUEUES) bus.work(each, (number) => send('done', String(number)));
  });
}

it('backs up a busy broker to S3, survives a killed backup, and restores it without skipping work', async () => {
  const path = scratch();
  const s3 = new S3Server({ port: await freePort(), bucket: 'backups', ...CREDENTIALS });
  await s3.start();
  afterTest(() => s3.close());
  // The listing then takes several pages.
  for (let index = 0; index < 1_100; index += 1) s3.objects.set(`shop/a-${index}`, Buffer.alloc(1));
  let port = await freePort();
  const environment = () => ({
    TRUNKLINE_BROKERS: `127.0.0.1:${port}`,
    AWS_ENDPOINT_URL_S3: s3.endpoint,
    AWS_ACCESS_KEY_ID: CREDENTIALS.accessKeyId,
    AWS_SECRET_ACCESS_KEY: CREDENTIALS.secretAccessKey,
    AWS_SESSION_TOKEN: '',
  });
  const cli = new CommandLine(environment);
  const broker = await startBrokerProcess(port, path('live'), SETTINGS);
  afterTest(() => broker.kill());
  const live = connect(`127.0.0.1:${port}`);
  await live.topics.create(['debits', 'credits', 'done', 'enqueued']);
  await live.create('bulk', { 'retention.ms': '123456789' });
  await live.send('bulk', ...Array.from({ length: 30 }, (_, index) => `${index}`.padEnd(900_000, '.')));
  await cli.values('acls', 'add', '--principal', 'User:alice', '--operation', 'Read', '--topic', 'debits');
  await cli.run(['users', 'set', 'alice', '--password-stdin'], { input: 'secret\n' });
  const security = () => Promise.all([cli.values('acls', 'list'), cli.values('users', 'list')]);
  const securityBefore = await security();
  expect(JSON.stringify(securityBefore)).toMatch(/alice.*alice/);
  const app = new RecoveryApp();
  afterTest(() => app.close());
  await app.workBefore(`127.0.0.1:${port}`);
  const workers = [await startWorker(`127.0.0.1:${port}`, live), await startWorker(`127.0.0.1:${port}`, live)];
  const loops = [
    await startTransfers(live, 'first'),
    await startTransfers(live, 'second'),
    repeat(async (index) => {
      await workers[0]!.enqueue(QUEUES[index % QUEUES.length]!, index, { delayMs: index % 5 === 0 ? 500 : 0 });
      await live.send('enqueued', String(index));
    }),
  ];
  await until('the load is running', () => loops.every(({ count }) => count > 50), 60_000);

  const first = await cli.run(['backup', 'create', LOCATION]);
  expect(first).toMatchObject({ code: 0, stderr: expect.stringMatching(/^copying: /) });
  const killed = startProcess(
    'apps/cli/bin/trunkline.js',
    ['backup', 'create', LOCATION, '--full'],
    environment(),
    ({ child }) => child.stderr!.once('data', () => child.kill('SIGKILL')),
  );
  await expect(killed).rejects.toThrow('exited with null');
  expect(await cli.values('backup', 'verify', LOCATION)).toMatchObject([{ id: 1 }]);
  const enqueuedBefore = loops[2]!.count;
  const [second] = (await cli.values('backup', 'create', LOCATION)) as { copiedBytes: number; bytes: number }[];
  expect(second!.copiedBytes).toBeLessThan(second!.bytes - 27_000_000);
  await Promise.all(loops.map((loop) => loop.stop()));
  await Promise.all(workers.map((worker) => worker.drain(1_000)));
  await broker.kill();

  expect(await cli.values('backup', 'restore', LOCATION, '--data-dir', path('restored'))).toMatchObject([{ id: 2 }]);
  await expect(startProcess('apps/broker/bin/trunkline-broker.js', ['check', path('restored')])).rejects.toThrow(
    /exited with 0[^]*errors=0/,
  );
  port = await freePort();
  const successor = await startBrokerProcess(port, path('restored'), SETTINGS);
  afterTest(() => successor.kill());
  const restored = connect(`127.0.0.1:${port}`);
  expect(await security()).toEqual(securityBefore);
  expect(await restored.values('bulk')).toHaveLength(30);
  await expectWholeTransfers(restored, 60);
  const enqueued = await restored.values('enqueued');
  expect(enqueued.length).toBeGreaterThanOrEqual(enqueuedBefore);
  await startWorker(`127.0.0.1:${port}`, restored);
  const isDone = async () => {
    const done = new Set(await restored.values('done'));
    return enqueued.every((number) => done.has(number));
  };
  await until('every enqueued job has run', isDone, 90_000);
  await app.checkAfter(`127.0.0.1:${port}`);
}, 240_000);
