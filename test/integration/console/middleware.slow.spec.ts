// The console behind the middleware of Nest's chapters on helmet, compression and CSRF.
import 'reflect-metadata';
import fastifyCompress from '@fastify/compress';
import fastifyCookie from '@fastify/cookie';
import fastifyCsrf from '@fastify/csrf-protection';
import fastifyHelmet from '@fastify/helmet';
import { expect, it } from '@jest/globals';
import compression from 'compression';
import cookieParser from 'cookie-parser';
import { doubleCsrf } from 'csrf-csrf';
import helmet from 'helmet';
import { Bus } from 'trunkline';
import { TrunklineConsoleModule } from 'trunkline/console';
import { until } from '@trunkline/test-support';
import { testPage } from '../../../libs/console/test/test-page.js';
import { ADMITTED, Mail, type Platform, type Prepare, rejected, startApp } from './mounted-app.js';

const pageDirectory = testPage();
const start = (platform: Platform, prepare: Prepare) =>
  startApp(platform, { imports: [TrunklineConsoleModule.forRoot({ token: true, pageDirectory })] }, prepare);

function csrfTokens(exemptPath: string): Prepare {
  const { doubleCsrfProtection } = doubleCsrf({
    getSecret: () => 'only-for-this-test',
    getSessionIdentifier: () => 'session',
    skipCsrfProtection: ({ path }) => path.startsWith(exemptPath),
  });
  return (app) => app.use(cookieParser(), doubleCsrfProtection);
}

const builtIn: Prepare = (app) => app.useSecurityHeaders().enableCsrfProtection();

it.each<[Platform, string, Prepare]>([
  ['Express', 'helmet', (app) => app.use(helmet())],
  ['Fastify', 'helmet', (app) => app.register(fastifyHelmet)],
  ['Express', 'compression', (app) => app.use(compression({ threshold: 0 }))],
  ['Fastify', 'compression', (app) => app.register(fastifyCompress, { threshold: 0 })],
  ['Express', "Nest's security headers and CSRF protection", builtIn],
  ['Fastify', "Nest's security headers and CSRF protection", builtIn],
  ['Express', 'csrf-csrf, if its path is exempt', csrfTokens('/trunkline/')],
  ['Fastify', '@fastify/csrf-protection', (app) => app.register(fastifyCookie).then(() => app.register(fastifyCsrf))],
])('works on %s with %s', async (platform, _title, prepare) => {
  const { app, origin, logIn, visit } = await start(platform, prepare);
  const headers = await logIn();
  const get = (path: string) => fetch(`${origin}/trunkline${path}`, { headers });
  expect((await get('/')).headers.get('content-security-policy')).toMatch(/^default-src 'none'[^,]*$/);
  expect(await (await get('/assets/page.js')).text()).toBe('start();');
  expect(await visit()).toEqual(rejected(401));
  expect(await visit({ ...headers, origin: 'http://127.0.0.1:1', 'sec-fetch-site': 'same-site' })).toEqual(
    rejected(403),
  );
  expect(await visit(headers)).toEqual(ADMITTED);

  let events = '';
  const tail = (await get('/api/messages/tail?channel=mail')).body!.pipeThrough(new TextDecoderStream());
  const ended = tail.pipeTo(new WritableStream({ write: (text) => void (events += text) }));
  await until('the tail has started', () => events.includes('data:'));
  await app.get(Bus).enqueue(Mail, { to: 'live@example.com' });
  await until('the job arrives while the stream is open', () => events.includes('live@example.com'));
  await app.close();
  await ended;
});

it('cannot run actions under csrf-csrf unless its path is exempt', async () => {
  const { logIn, visit } = await start('Express', csrfTokens('/webhooks/'));
  expect(await visit(await logIn())).toEqual({ ...ADMITTED, pause: 403 });
});
