// The hold of a named limit, through the CLI and the standalone console.
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { type Bus, SlowDown, json, limit, queue } from '@trunkline/bus';
import { EmbeddedBroker } from '@trunkline/engine-embedded';
import { kafka } from '@trunkline/engine-kafka';
import { redis } from '@trunkline/engine-redis';
import { describeUnless, startRedis, until, whyLeftOut } from '@trunkline/test-support';
import { TestCli } from '../../../../apps/cli/src/in-process.js';
import type { HoldView } from '../../../../libs/console/src/queues/api-types.js';
import { type TestConsole, startBus, startTestConsole } from '../../../../libs/console/test/console-client.js';

const WAIT_MS = 60_000;
const HOUR_MS = 3_600_000;
const Sync = queue('sync', json<number>());
const Crm = limit('crm', { perMs: 10_000, runs: 100 });
const TENANTS = ['-acme', 'globex & co', 'initech'];

async function startBroker() {
  const broker = await EmbeddedBroker.start({ memory: true, listeners: 'PLAINTEXT://127.0.0.1:0' });
  return { url: broker.bootstrap, close: () => broker.close() };
}

describe('on the broker', () => holds(startBroker, (url) => kafka({ brokers: [url] })));
describeUnless(whyLeftOut('redis-server'), 'on Redis', () => holds(startRedis, (url) => redis({ url })));

function holds(startServer: typeof startBroker, connect: (url: string) => Parameters<typeof startBus>[0]) {
  let server: Awaited<ReturnType<typeof startServer>>;
  let app: Bus;
  let api: TestConsole;
  const cli = new TestCli(() => server.url);

  beforeAll(async () => {
    server = await startServer();
    app = await startBus(connect(server.url), { service: 'shop', channelNames: { prefix: 'dev.' } });
    api = await startTestConsole({ engine: connect(server.url) });
  }, WAIT_MS);
  afterAll(async () => {
    await Promise.all([app.close(), api.close()]);
    await server.close();
  }, WAIT_MS);

  it('shows and ends the holds of single names, whose jobs then run', async () => {
    const ran: string[] = [];
    let hasQuota = false;
    const worker = app.work(
      Sync,
      (_job, { tenant }) => (hasQuota ? void ran.push(tenant!) : Promise.reject(new SlowDown(HOUR_MS))),
      { rate: { limit: Crm, by: ({ tenant }) => tenant ?? '' } },
    );
    for (const tenant of TENANTS) await app.enqueue(Sync, 1, { tenant });
    for (const tenant of TENANTS) await until('it is held', () => app.hold(Crm, tenant).untilMs(), WAIT_MS);
    hasQuota = true;
    expect(worker.health().notice).toContain('run: trunkline queues hold --end dev.crm ');

    const [shown] = (await cli.json('queues', 'hold', 'dev.crm', 'initech')) as HoldView[];
    const viewed = await api.get<HoldView>(`/limits/dev.crm/hold?byName=${encodeURIComponent('globex & co')}`);
    for (const { untilMs } of [shown!, viewed]) expect(Math.round((untilMs! - Date.now()) / HOUR_MS)).toBe(1);
    expect(await cli.output('queues', 'hold', 'dev.crm', 'initech')).toMatch(/held until/i);
    expect(await cli.json('queues', 'hold', 'dev.crm')).toEqual([{ untilMs: null }]);
    await expect(api.get('/limits/a%20b/hold')).rejects.toMatchObject({ status: 400 });

    const end = () => api.post('/limits/dev.crm/end-hold', { byName: 'globex & co', confirm: true });
    expect([await end(), await end()]).toEqual([{ wasHeld: true }, { wasHeld: false }]);
    const { code, stderr } = await cli.run(['queues', 'hold', '--end', 'dev.crm', '--', '-acme']);
    expect({ code, stderr }).toEqual({ code: 0, stderr: expect.stringContaining('ended the hold') });

    await until('their jobs have run', () => ran.length === 2, WAIT_MS);
    expect(ran.toSorted()).toEqual(['-acme', 'globex & co']);
    expect(await app.hold(Crm, 'initech').untilMs()).toBeDefined();
  }, 120_000);
}
