// Runs the programs of apps/examples as `npm run example` does. test/console/examples.spec.ts covers `progress`.
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { type TestProcess, freePort, startPostgres, startProcess, until } from '@trunkline/test-support';

/** Resolves with the lines that an example prints itself. Rejects unless it exits with 0. */
async function run(name: string, variables = {}) {
  const options = { env: { ...process.env, ...variables }, timeout: 60_000 };
  const { stdout } = await promisify(execFile)(process.execPath, ['scripts/example.mjs', name], options);
  return stdout.split('\n').filter((line) => line !== '' && !line.includes('[Nest]'));
}

it('lists the examples for an unknown name', async () => {
  await expect(run('gatway')).rejects.toThrow(/no example "gatway"[^]*gateway, job-kinds/);
});

it.each([
  [
    'calls',
    [
      'request: an anvil costs 5',
      'declared error: the account lacks 20',
      'upload: 2 orders imported',
      'stream: A-1, A-2',
      'broadcast: version 1.0.0',
    ],
  ],
  ['embeddings', ['embedded pages: 120', 'summary: 120 chapters', 'refused requests: 1']],
  ['job-kinds', ['resize: https://example.com/cat.png?width=200', 'failure hook: Invalid URL', 'caption: waiting']],
  ['job-sets', ['report for issue-12: 2 sent, 1 failed']],
  ['pipeline', ['playlist of intro: intro-360.mp4, intro-720.mp4, intro-1080.mp4', 'intro is ready']],
  [
    'saga',
    [
      'A-1 is confirmed: stock reserved, payment charged',
      'A-2 is cancelled: stock released, payment refunded',
      'A-3 is cancelled: stock released, payment voided',
    ],
  ],
  [
    'webhooks',
    [
      '/globex got {"units":3}',
      '/acme got {"units":1}',
      '/acme got {"units":2}',
      'replaying acme',
      '/acme got {"units":1}',
      '/acme got {"units":2}',
    ],
  ],
  ['worker-thread', ['78498 primes below 1,000,000', 'the endless job is running', 'the endless job is cancelled']],
])('%s prints its results and exits', async (name, lines) => {
  expect(await run(name)).toEqual(lines);
});

it('event-kinds handles the events of each order in sequence', async () => {
  const lines = await run('event-kinds');
  for (const id of ['A-1', 'A-2', 'A-3']) {
    expect(lines.filter((line) => line.includes(id))).toEqual([
      `order ${id} placed: anvil is reserved`,
      `order ${id} cancelled: nothing is reserved`,
    ]);
  }
});

it('outbox takes the stock of the committed orders once, and can run again on the same database', async () => {
  const postgres = await startPostgres();
  try {
    for (let round = 0; round < 2; round++) {
      expect((await run('outbox', { DATABASE_URL: postgres.url })).toSorted()).toEqual([
        '7 of 10 anvils are left',
        expect.stringMatching(/^orders: A-2 was rolled back.*check constraint/),
        'stock: order A-1 took 2',
        'stock: order A-1 was delivered again, and took nothing',
        'stock: order A-3 took 1',
      ]);
    }
  } finally {
    await postgres.close();
  }
});

describe('gateway', () => {
  let gateway: TestProcess;
  let port: number;
  beforeAll(async () => {
    port = await freePort();
    gateway = await startProcess('scripts/example.mjs', ['gateway'], { PORT: String(port) });
  });
  afterAll(() => gateway.kill());

  const pidOf = (service: string) => Number(new RegExp(`${service}: process (\\d+)`).exec(gateway.lines.join())![1]);

  async function request(path: string, body?: object) {
    const post = { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) };
    const response = await fetch(`http://127.0.0.1:${port}${path}`, body && post);
    return { status: response.status, body: await response.json() };
  }

  it('places an order through both services', async () => {
    expect(await request('/orders', { userId: 'ada', product: 'anvil' })).toMatchObject({
      status: 201,
      body: { customer: 'Ada', product: 'anvil' },
    });
    await until('the event is handled', () => gateway.lines.includes("users: receipt for Ada's anvil"));
  });

  it("responds with the second service's exception, and rejects an invalid order", async () => {
    expect(await request('/orders', { userId: 'bob', product: 'anvil' })).toMatchObject({
      status: 404,
      body: { message: 'no user bob' },
    });
    expect(await request('/orders', { userId: 'ada' })).toMatchObject({
      status: 400,
      body: { message: [{ path: ['product'] }] },
    });
  });

  it('responds with 503 only on the route of a killed service', async () => {
    process.kill(pidOf('orders'), 'SIGKILL');
    expect(await request('/orders', { userId: 'ada', product: 'anvil' })).toMatchObject({ status: 503 });
    expect(await request('/users/ada')).toEqual({ status: 200, body: { name: 'Ada' } });
  });

  it('stops its services when it is killed', async () => {
    let isClosed = false;
    void gateway.kill().then(() => (isClosed = true));
    await until('no service holds the output open', () => isClosed);
    expect(await gateway.ended).toBeNull();
  });
});
