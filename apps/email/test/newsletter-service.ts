import 'reflect-metadata';
import { ValidationPipe } from '@nestjs/common';
import { FastifyAdapter, type NestFastifyApplication } from '@nestjs/platform-fastify';
import { Test } from '@nestjs/testing';
import { afterEach } from '@jest/globals';
import { embedded } from 'trunkline/embedded';
import { createTestBus } from 'trunkline/testing';
import { AppModule } from '../src/app.module.js';
import { emailConfig } from '../src/config.js';
import { LiveStatusReader } from '../src/mail/live-status.js';
import { MailServer } from './mail-server.js';

export const PUBLIC = { EMAIL_PUBLIC_URL: 'https://news.example.com' };

export let server: MailServer;
export let app: NestFastifyApplication;

/** Starts the service and a mail server, which both stop after the test. */
export async function start(
  jobStore: boolean | ReturnType<typeof embedded>,
  environment = {},
  smtpOptions = '',
): Promise<void> {
  server = await MailServer.start();
  const engine = typeof jobStore === 'boolean' ? embedded({ memory: true, client: { jobStore } }) : jobStore;
  const bus = await createTestBus({ engine });
  const config = emailConfig({ SMTP_URL: server.url + smtpOptions, EMAIL_CONCURRENCY: '1', ...environment });
  const module = await bus.override(Test.createTestingModule({ imports: [AppModule.with(config)] })).compile();
  app = module.createNestApplication<NestFastifyApplication>(new FastifyAdapter());
  app.useGlobalPipes(new ValidationPipe({ transform: true, whitelist: true, forbidNonWhitelisted: true }));
  await app.init();
}
afterEach(async () => {
  await app.close();
  await server.close();
});

export const post = (url: string, payload: object) => app.inject({ method: 'POST', url, payload });
export const newsletter = (recipients: string[], more = {}) =>
  post('/newsletters', { id: 'n-1', subject: 'Bells', text: 'Ding.', recipients, ...more });
export async function upload(url: string, list: string, fields = {}) {
  const form = new FormData();
  form.set('list', new Blob([list]));
  for (const [name, value] of Object.entries({ id: 'n-1', subject: 'For {{name}}', text: 'Ding.', ...fields })) {
    form.set(name, value);
  }
  const body = new Response(form);
  const request = { headers: Object.fromEntries(body.headers), payload: Buffer.from(await body.arrayBuffer()) };
  return await app.inject({ method: 'POST', url, ...request });
}
export const live = () => app.get(LiveStatusReader).read();
