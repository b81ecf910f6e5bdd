import { request } from 'node:http';
import { afterEach, describe, expect, it } from '@jest/globals';
import { TrunklineError } from '@trunkline/bus';
import { memory } from '@trunkline/engine-memory';
import { silentLogger } from '@trunkline/kernel';
import { until } from '@trunkline/test-support';
import { type TestConsole, startTestConsole } from '../../test/console-client.js';
import { testPage } from '../../test/test-page.js';
import type { Route } from '../core/route.js';
import type { ConsoleServerOptions } from './server.js';

const pageDirectory = testPage();
const JSON_TYPE = { 'content-type': 'application/json' };
let served: TestConsole;
afterEach(() => served.close());

async function start(options: Partial<ConsoleServerOptions> = {}) {
  const state = { purged: 0, produced: 0, openStreams: 0, waiting: 0, log: [] as string[] };
  const record = (message: string, fields: unknown) => void state.log.push(`${message} ${JSON.stringify(fields)}`);
  const routes: Route[] = [
    { kind: 'query', path: '/queues/:name', handle: ({ params }) => params },
    {
      kind: 'query',
      path: '/queues/missing',
      handle: () => Promise.reject(new TrunklineError('JOB_NOT_FOUND', 'no job 7')),
    },
    { kind: 'query', path: '/bug', handle: () => Promise.reject(new Error('secret detail')) },
    { kind: 'query', path: '/hang', handle: () => new Promise(() => (state.waiting += 1)) },
    { kind: 'action', path: '/purge', isDestructive: true, handle: () => ++state.purged },
    {
      kind: 'stream',
      path: '/count',
      async *handle({ query, signal }) {
        if (query.has('invalid')) throw new TrunklineError('MISUSE', 'invalid filter');
        state.openStreams += 1;
        try {
          yield* [1, 'two\n\nlines'];
          if (query.has('fail')) throw new TrunklineError('ENGINE_UNAVAILABLE', 'connection lost');
          if (query.has('idle')) await new Promise((resolve) => signal.addEventListener('abort', resolve));
          for (; query.has('flood'); state.produced += 1) yield 'x'.repeat(250_000);
        } finally {
          state.openStreams -= 1;
        }
      },
    },
  ];
  const logger = { ...silentLogger, warn: record, error: record };
  served = await startTestConsole({ routes: () => routes, pageDirectory, logger, ...options });
  return state;
}

/** Unlike `fetch`, it sends any header and path unchanged. */
function send(path: string, headers: Record<string, string> = {}, body?: string) {
  return new Promise<{ status: number; headers: Record<string, unknown>; text: string }>((resolve, reject) => {
    const options = { path, headers, method: body === undefined ? 'GET' : 'POST' };
    const sent = request(served.origin, options, (response) => {
      let text = '';
      response.on('data', (bytes) => (text += String(bytes)));
      response.on('end', () => resolve({ status: response.statusCode!, headers: response.headers, text }));
    });
    sent.on('error', reject).end(body);
  });
}

const statusOf = async (...args: Parameters<typeof send>) => (await send(...args)).status;
const bearer = () => ({ authorization: `Bearer ${served.token}` });

describe('access', () => {
  it('requires the token for every API path, as a bearer token or as the cookie of the link', async () => {
    await start();
    for (const path of ['/api', '/api/status', '/api/unknown', '/api/count', `/api/status?token=${served.token}`]) {
      expect([path, await statusOf(path)]).toEqual([path, 401]);
    }
    expect(await statusOf('/api/status', { authorization: `Bearer ${served.token}x` })).toBe(401);
    expect(await statusOf('/api/status', bearer())).toBe(200);
    expect((await send('/?token=wrong')).headers['set-cookie']).toBeUndefined();

    const { status, headers } = await send(`/queues/a?state=dead&token=${served.token}`);
    expect([status, headers['location']]).toEqual([303, './a?state=dead']);
    const [cookie = '', ...attributes] = String(headers['set-cookie']).split('; ');
    expect(attributes).toEqual(['Path=/', 'HttpOnly', 'SameSite=Strict']);
    expect(cookie).not.toContain(served.token);
    expect(await statusOf('/api/status', { cookie: `other=1; ${cookie}` })).toBe(200);
    expect(await statusOf('/api/status', { cookie: `${cookie}x` })).toBe(401);
  });

  it('rejects unknown hosts and other origins even with the token', async () => {
    const state = await start({ allowedHosts: ['Bus.example'] });
    const purge = (headers: object) =>
      statusOf('/api/purge', { ...bearer(), ...JSON_TYPE, ...headers }, '{"confirm":true}');
    for (const host of ['other.example', 'localhost.other.example', '127.0.0.1.other.example:80']) {
      expect([await purge({ host }), await statusOf('/', { host })]).toEqual([403, 403]);
    }
    for (const origin of ['http://other.example', 'http://127.0.0.1:1', 'https://bus.example:1', 'null']) {
      expect(await purge({ origin })).toBe(403);
    }
    expect(await statusOf('/api/status', { ...bearer(), 'sec-fetch-site': 'same-site' })).toBe(403);
    expect(state.purged).toBe(0);
    const accepted = [{ origin: served.origin }, { host: 'localhost:1' }, { host: '[::1]:1' }, { host: 'bus.example' }];
    for (const headers of [...accepted, { origin: 'https://bus.example' }]) expect(await purge(headers)).toBe(200);
  });

  it.each(['bus.example', '127.0.0.1:3000'])(
    'works behind a proxy on another port that sends Host: %s',
    async (host) => {
      const state = await start({ allowedHosts: ['bus.example'] });
      const purge = (origin: string, site?: string) => {
        const headers = { ...bearer(), ...JSON_TYPE, host, origin, ...(site && { 'sec-fetch-site': site }) };
        return send('/api/purge', headers, '{"confirm":true}');
      };
      expect(await purge('https://bus.example:8443', 'same-origin')).toMatchObject({ status: 200 });
      expect(await purge('http://localhost:8080', 'same-origin')).toMatchObject({ status: 200 });
      expect(await purge('https://bus.example:9000', 'same-site')).toMatchObject({ status: 403 });
      expect(await purge('https://other.example:8443', 'same-origin')).toMatchObject({ status: 403 });
      expect(await purge('http://bus.example:8080')).toMatchObject({
        status: 403,
        text: expect.stringMatching(/proxy.*Host/),
      });
      expect(state.purged).toBe(2);
    },
  );

  it('rejects actions in read-only mode', async () => {
    const state = await start({ readOnly: true });
    await expect(served.post('/purge', { confirm: true })).rejects.toMatchObject({ status: 403 });
    expect([state.purged, await served.get('/status')]).toMatchObject([0, { isReadOnly: true }]);
  });
});

it('runs a destructive action only for a confirmed JSON POST, and logs it without payloads', async () => {
  const state = await start();
  const post = (body: string, type = JSON_TYPE) => statusOf('/api/purge', { ...bearer(), ...type }, body);
  expect(await statusOf('/api/purge?confirm=true', bearer())).toBe(405);
  expect(await post('{"confirm":true}', { 'content-type': 'text/plain' })).toBe(415);
  for (const body of ['{}', '{"confirm":"true"}', '{', 'null', '[]']) expect(await post(body)).toBe(400);
  const latin1 = { method: 'POST', body: Buffer.from('{"confirm":true,"group":"Zoë"}', 'latin1') };
  expect((await served.request('/purge', latin1)).status).toBe(400);
  expect(await post(JSON.stringify({ confirm: true, more: 'x'.repeat(4_200_000) }))).toBe(413);
  expect([state.purged, state.log]).toEqual([0, []]);
  expect(await served.post('/purge', { confirm: true, group: 'mail', payload: 'private' })).toBe(1);
  expect(state.log).toEqual([expect.stringMatching(/^console action .*\/purge.*127\.0\.0\.1.*mail/)]);
  expect(state.log.join()).not.toContain('private');
});

it('decodes parameters once, and maps errors to statuses without leaking internal ones', async () => {
  const state = await start();
  expect(await served.get('/queues/a%2Fb%2520')).toEqual({ name: 'a/b%20' });
  await expect(served.get('/queues/%E0')).rejects.toMatchObject({ status: 400 });
  await expect(served.get('/queues/missing')).rejects.toMatchObject({ status: 404, message: 'no job 7' });
  await expect(served.get('/bug')).rejects.toMatchObject({
    status: 500,
    message: expect.not.stringContaining('secret'),
  });
  expect(state.log.join()).toContain('secret detail');
});

it('serves the page for any path under a strict CSP, and no file but its assets', async () => {
  await start();
  const page = await send('/queues/a/jobs');
  expect(page.text).toContain('"./../../assets/page.js"');
  expect(page.headers['content-security-policy']).toMatch(/^default-src 'none'; script-src 'self'; style-src 'self';/);
  const asset = await fetch(`${served.origin}/assets/page.js`);
  expect([asset.headers.get('content-encoding'), await asset.text()]).toEqual(['gzip', 'start();']);
  expect((await send('/assets/page.js')).text).toBe('start();');
  for (const path of ['../private.txt', '..%2Fprivate.txt', '..', 'none.js']) {
    expect(await statusOf(`/assets/${path}`)).toBe(404);
  }
});

describe('streams', () => {
  it('send their values, and then their end or their error', async () => {
    await start();
    const values: unknown[] = [];
    const read = async (path: string) => {
      for await (const value of served.events(path)) values.push(value);
    };
    await expect(read('/count?invalid')).rejects.toMatchObject({ status: 400 });
    await expect(read('/count?fail')).rejects.toMatchObject({ status: 503, message: 'connection lost' });
    expect(values).toEqual([1, 'two\n\nlines']);
    expect(await (await served.request('/count')).text()).toMatch(/event: end\ndata: null\n\n$/);
  });

  it('wait for a client that does not read, and stop when it disconnects', async () => {
    const state = await start();
    const response = await served.request('/count?flood');
    await until('the stream is blocked', async () => {
      const before = state.produced;
      for (let round = 0; round < 5; round++) await served.get('/status');
      return state.produced === before || state.produced > 400;
    });
    expect(state.produced).toBeLessThan(400);
    await response.body!.cancel();
    await until('the source is closed', () => state.openStreams === 0);
  });

  it('are limited in number', async () => {
    const state = await start();
    const open = await Promise.all(Array.from({ length: 32 }, () => served.request('/count?idle')));
    expect((await served.request('/count')).status).toBe(429);
    await open[0]!.body!.cancel();
    await until('one is closed', () => state.openStreams === 31);
    expect((await served.request('/count')).status).toBe(200);
  });
});

it('fails waiting and new requests while the broker is unreachable, and recovers', async () => {
  let isDown = false;
  const ping = () => (isDown ? Promise.reject(new Error('connection refused')) : Promise.resolve());
  const state = await start({ engine: Object.assign(memory(), { native: () => ({ ping }) }) });
  const waiting = served.get('/hang');
  await until('the request waits', () => state.waiting === 1);
  isDown = true;
  await expect(waiting).rejects.toMatchObject({
    status: 503,
    message: 'The broker is unreachable: no connection to memory',
  });
  await expect(served.post('/purge', { confirm: true })).rejects.toMatchObject({ status: 503 });
  expect([state.purged, await served.get('/status')]).toMatchObject([
    0,
    { outage: { reason: 'no connection to memory' } },
  ]);
  isDown = false;
  await until('requests succeed', async () => (await served.request('/queues/a')).ok);
});

it('loads the overview while a logged-in browser loads the first page, but not for other requests', async () => {
  const loads: ((reason: Error) => void)[] = [];
  const handle = () => new Promise((_, reject) => loads.push(reject));
  await start({ routes: () => [{ kind: 'query', path: '/overview', handle }] });
  const statuses = [await statusOf('/'), await statusOf('/queues', bearer()), await statusOf('/api/status', bearer())];
  expect([statuses, loads.length]).toEqual([[200, 200, 200], 0]);

  await Promise.all([send('/', bearer()), send('/', bearer())]);
  await send('/api/status', bearer());
  expect(loads).toHaveLength(1);

  loads[0]!(new Error('denied'));
  expect(await statusOf('/', bearer())).toBe(200);
  await until('a second load', () => loads.length === 2);
});
