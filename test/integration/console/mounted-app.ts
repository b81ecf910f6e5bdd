import 'reflect-metadata';
import { afterEach } from '@jest/globals';
import type { INestApplication, ModuleMetadata } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { ExpressAdapter } from '@nestjs/platform-express';
import { FastifyAdapter, type NestFastifyApplication } from '@nestjs/platform-fastify';
import { Bus, TrunklineModule, json, queue } from 'trunkline';
import { memory } from 'trunkline/memory';

export const PLATFORMS = ['Express', 'Fastify'] as const;
export type Platform = (typeof PLATFORMS)[number];
export type Prepare = (app: NestFastifyApplication) => unknown;
export const Mail = queue('mail', json(), { tracked: true });
export const ADMITTED = { read: 200, seesPayload: true, pause: 200 };
export const rejected = (status: number) => ({ read: status, seesPayload: false, pause: status });

const apps: INestApplication[] = [];
afterEach(async () => {
  for (const app of apps.splice(0)) await app.close();
});

/** Starts an app with one waiting job. `metadata` must mount the console. */
export async function startApp(platform: Platform, metadata: ModuleMetadata, prepare?: Prepare) {
  const lines: string[] = [];
  const warnings: string[] = [];
  const warn = (text: string) => void warnings.push(text);
  const bus = TrunklineModule.forRoot({ service: 'shop', engine: memory(), metrics: false, globalEnhancers: false });
  const app = await NestFactory.create<NestFastifyApplication>(
    { ...metadata, module: class AppModule {}, imports: [bus, ...metadata.imports!] },
    platform === 'Express' ? new ExpressAdapter() : new FastifyAdapter(),
    { logger: { log: (text: string) => void lines.push(text), warn, error: warn }, abortOnError: false },
  );
  apps.push(app);
  await prepare?.(app);
  await app.listen(0, '127.0.0.1');
  await app.get(Bus).enqueue(Mail, { to: 'ada@example.com' });
  const origin = await app.getUrl();
  return {
    app,
    origin,
    warnings,
    /** Opens the logged link, and returns the headers that a browser then sends. */
    logIn: async () => {
      const response = await fetch(origin + /Log in at (\S+)/.exec(lines.join(' '))![1], { redirect: 'manual' });
      return {
        cookie: response.headers
          .getSetCookie()
          .map((cookie) => cookie.split(';')[0])
          .join('; '),
      };
    },
    /** Tries to read the job and to pause its queue, as the page does. */
    visit: async (credentials: Record<string, string> = {}, path = '/trunkline') => {
      const url = `${origin}${path}/api/queues/mail`;
      const headers = { origin, 'sec-fetch-site': 'same-origin', 'content-type': 'application/json', ...credentials };
      const jobs = await fetch(`${url}/jobs?state=waiting`, { headers });
      const pause = await fetch(`${url}/pause`, { method: 'POST', headers, body: '{"confirm":true}' });
      return { read: jobs.status, seesPayload: (await jobs.text()).includes('ada@example.com'), pause: pause.status };
    },
  };
}
