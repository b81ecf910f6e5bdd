import 'reflect-metadata';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { runInThisContext } from 'node:vm';
import { afterAll, afterEach, beforeAll, describe, expect, it } from '@jest/globals';
import {
  type DynamicModule,
  type ExecutionContext,
  type INestApplication,
  Inject,
  Injectable,
  Module,
  VersioningType,
} from '@nestjs/common';
import { APP_GUARD, NestFactory } from '@nestjs/core';
import { ExpressAdapter } from '@nestjs/platform-express';
import { FastifyAdapter } from '@nestjs/platform-fastify';
import { Bus, json, topic } from '@trunkline/bus';
import { memory } from '@trunkline/engine-memory';
import { TrunklineModule } from '@trunkline/nest';
import { until } from '@trunkline/test-support';
import { testPage } from '../../test/test-page.js';
import { TrunklineConsoleModule } from './console.module.js';

const pageDirectory = testPage();
const Orders = topic('orders', json());
const ADMIN = { 'x-role': 'admin' };

@Module({ providers: [{ provide: 'ROLE', useValue: 'admin' }], exports: ['ROLE'] })
class RolesModule {}

@Injectable()
class AdminGuard {
  constructor(@Inject('ROLE') private readonly role: string) {}

  canActivate(context: ExecutionContext) {
    return context.switchToHttp().getRequest().headers['x-role'] === this.role;
  }
}

@Module({})
class AppModule {}

// `keepToken` writes to the temporary directory, which Node takes from the real environment and not from Jest's copy.
const realEnv = runInThisContext('process.env');
const systemTmpdir = tmpdir();
let ownTmpdir: string;
beforeAll(() => {
  realEnv.TMPDIR = ownTmpdir = mkdtempSync(join(systemTmpdir, 'trunkline-token-'));
});
afterAll(() => {
  realEnv.TMPDIR = systemTmpdir;
  rmSync(ownTmpdir, { recursive: true });
});

let app: INestApplication | undefined;
afterEach(async () => {
  await app?.close();
  app = undefined;
});

function root(consoleModule: DynamicModule, globalGuard?: new (...args: never[]) => unknown): DynamicModule {
  return {
    module: AppModule,
    imports: [
      TrunklineModule.forRoot({
        service: 'shop',
        engine: memory(),
        metrics: false,
        announcements: { intervalMs: 100 },
      }),
      RolesModule,
      consoleModule,
    ],
    providers: globalGuard ? [{ provide: APP_GUARD, useClass: globalGuard }] : [],
  };
}

describe.each([
  ['Express', ExpressAdapter],
  ['Fastify', FastifyAdapter],
])('on %s', (_platform, Adapter) => {
  async function start(module: DynamicModule, prepare = (_app: INestApplication): unknown => undefined) {
    const warnings: string[] = [];
    const lines: string[] = [];
    const logger = { log: (text: string) => lines.push(text), error() {}, warn: (text: string) => warnings.push(text) };
    app = await NestFactory.create(module, new Adapter(), { logger, abortOnError: false });
    prepare(app);
    await app.listen(0, '127.0.0.1');
    const url = await app.getUrl();
    const status = async (path: string, headers = {}) => (await fetch(url + path, { headers })).status;
    return { url, status, warnings, link: /Log in at (\S+)/.exec(lines.join('\n'))?.[1] };
  }

  it('serves the page, queries and actions behind its guards, under a global prefix', async () => {
    const mounted = TrunklineConsoleModule.forRoot({
      path: 'admin/bus',
      guards: [AdminGuard],
      token: false,
      imports: [RolesModule],
      pageDirectory,
    });
    const { url, status, warnings } = await start(root(mounted), (created) =>
      created.setGlobalPrefix('shop').enableVersioning({ type: VersioningType.URI, defaultVersion: '1' }),
    );
    for (const path of ['', '/', `/queues/${'q'.repeat(200)}`, '/assets/page.js', '/api/status']) {
      const statuses = [await status(`/shop/admin/bus${path}`), await status(`/shop/admin/bus${path}`, ADMIN)];
      expect([path, ...statuses]).toEqual([path, 403, 200]);
    }
    const html = await (await fetch(`${url}/shop/admin/bus`, { headers: ADMIN })).text();
    expect(html).toContain('"./bus/assets/page.js"');
    expect(warnings).toEqual([]);

    await app!.get(Bus).publish(Orders, { id: 1 });
    const api = `${url}/shop/admin/bus/api/messages`;
    await until('the topic is announced', async () =>
      (await (await fetch(`${api}/contracts`, { headers: ADMIN })).text()).includes('orders'),
    );
    const sent = await fetch(`${api}/send`, {
      method: 'POST',
      headers: { ...ADMIN, 'content-type': 'application/json' },
      body: JSON.stringify({ contract: 'orders', payload: '{"id":2}' }),
    });
    expect(await sent.json()).toMatchObject({ channel: 'orders' });
    const stored = [];
    for await (const { payload } of app!.get(Bus).history(Orders)) stored.push(payload);
    expect(stored).toEqual(expect.arrayContaining([{ id: 1 }, { id: 2 }]));
  });

  it('is behind a global guard, takes options from a factory, and closes with a stream open', async () => {
    const mounted = TrunklineConsoleModule.forRootAsync({ useFactory: async () => ({ readOnly: true, token: false }) });
    const { url, status } = await start(root(mounted, AdminGuard));
    expect(await status('/trunkline/api/status')).toBe(403);
    const response = await fetch(`${url}/trunkline/api/status`, { headers: ADMIN });
    expect(await response.json()).toMatchObject({ engine: 'memory', isReadOnly: true, outage: null });
    await app!.get(Bus).publish(Orders, { id: 1 });
    const stream = await fetch(`${url}/trunkline/api/messages/tail?channel=orders`, { headers: ADMIN });
    expect(stream.headers.get('content-type')).toContain('text/event-stream');
    await app!.close();
    app = undefined;
    expect(await stream.text()).toContain('The console is shutting down.');
  });

  it('logs a link that logs the browser in', async () => {
    const { url, status, link } = await start(root(TrunklineConsoleModule.forRoot()));
    expect(await status('/trunkline/api/status')).toBe(401);
    const [cookie] = (await fetch(url + link, { redirect: 'manual' })).headers.get('set-cookie')!.split(';');
    expect(await status('/trunkline/api/status', { cookie })).toBe(200);
  });

  it.each([
    [{ keepToken: true }, 200],
    [{}, 401],
  ])('responds to the cookie from before a restart with the options %j with %d', async (options, expected) => {
    const cookies: string[] = [];
    let response = 0;
    for (let run = 0; run < 2; run++) {
      await app?.close();
      const { url, status, link } = await start(root(TrunklineConsoleModule.forRoot(options)));
      const header = (await fetch(url + link, { redirect: 'manual' })).headers.get('set-cookie')!;
      const [name, value] = header.split(';')[0]!.split('=');
      cookies.push(value!);
      // The cookie's name contains the port, which differs here.
      response = await status('/trunkline/api/status', { cookie: `${name}=${cookies[0]}` });
    }
    expect(response).toBe(expected);
  });
});

it('rejects guards from a factory, which would come too late to take effect', async () => {
  const mounted = TrunklineConsoleModule.forRootAsync({ useFactory: () => ({ readOnly: true, guards: [AdminGuard] }) });
  const created = NestFactory.createApplicationContext(root(mounted), { logger: false, abortOnError: false });
  await expect(created).rejects.toThrow('pass path and guards next to the factory');
});
