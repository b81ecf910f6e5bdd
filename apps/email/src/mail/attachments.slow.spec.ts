import 'reflect-metadata';
import { createHash, randomBytes } from 'node:crypto';
import { mkdtempSync, readdirSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ValidationPipe } from '@nestjs/common';
import { FastifyAdapter, type NestFastifyApplication } from '@nestjs/platform-fastify';
import { Test } from '@nestjs/testing';
import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { type TestBus, createTestBus } from 'trunkline/testing';
import { MailServer } from '../../test/mail-server.js';
import { AppModule } from '../app.module.js';
import { emailConfig } from '../config.js';
import { SendEmail } from '../contracts.js';
import { EmailWorker } from './email.worker.js';

const MAX_BYTES = 2_000_000;
const file = randomBytes(1_500_000);
/** Real time, because the mail server has to parse each file. */
const IDLE_OPTIONS = { timeoutMs: 20_000 };
let store: string;
let server: MailServer;
let bus: TestBus;
let app: NestFastifyApplication;

beforeEach(async () => {
  store = mkdtempSync(join(tmpdir(), 'trunkline-attachments-'));
  server = await MailServer.start();
  bus = await createTestBus();
  const config = emailConfig({
    SMTP_URL: server.url,
    EMAIL_ATTACHMENTS: store,
    EMAIL_ATTACHMENT_BYTES_MAX: String(MAX_BYTES),
  });
  const module = await bus.override(Test.createTestingModule({ imports: [AppModule.with(config)] })).compile();
  app = module.createNestApplication<NestFastifyApplication>(new FastifyAdapter());
  app.useGlobalPipes(new ValidationPipe({ transform: true, whitelist: true, forbidNonWhitelisted: true }));
  await app.init();
});
afterEach(async () => {
  await app.close();
  await server.close();
  rmSync(store, { recursive: true, force: true });
});

const attachment = (content: Buffer): object => ({ filename: 'plän.pdf', content: content.toString('base64') });
const email = { id: '1', to: 'ada@example.com', subject: 'A plan', text: 'Here.', attachments: [attachment(file)] };

async function post(url: string, payload: object): Promise<{ status: number; body: string }> {
  const { statusCode, body } = await app.inject({ method: 'POST', url, payload });
  await bus.idle(IDLE_OPTIONS);
  return { status: statusCode, body };
}
/** The size of each file in the store. */
const storedSizes = (): number[] => readdirSync(store).map((name) => statSync(join(store, name)).size);
const sha256 = (bytes: Buffer): string => createHash('sha256').update(bytes).digest('hex');
const arrived = (): unknown[] =>
  server.mails.flatMap(({ attachments }) =>
    attachments.map(({ filename, contentType, content }) => [filename, contentType, sha256(content)]),
  );
const intact = ['plän.pdf', 'application/pdf', sha256(file)];

it('delivers a file intact, queues only its claim ticket, and leaves only a removal marker in the store', async () => {
  expect(await post('/emails', email)).toMatchObject({ status: 202 });
  expect(arrived()).toEqual([intact]);
  expect(bus.sent(SendEmail)[0]!.payload.attachments).toMatchObject([{ bytes: file.byteLength, isShared: false }]);
  expect(storedSizes()).toEqual(['removed'.length]);
});

it('delivers a file after a retry, a dead letter and a redrive', async () => {
  server.rejections.set(email.to, '450 busy');
  await post('/emails', email);
  expect(storedSizes()).toEqual([file.byteLength]);
  server.rejections.set(email.to, '554 5.7.1 not today');
  await bus.time.advance(5_000);
  await bus.idle(IDLE_OPTIONS);
  expect(await bus.deadLetters(SendEmail)).toHaveLength(1);
  expect(storedSizes()).toEqual([file.byteLength]);
  server.rejections.clear();
  expect((await post('/dead-letters/redrive', {})).body).toContain('"redriven":1');
  expect(arrived()).toEqual([intact]);
  expect(storedSizes()).toEqual(['removed'.length]);
});

it('neither resends nor dead-letters a job that is redelivered after a crash', async () => {
  await post('/emails', email);
  await app.get(EmailWorker).send(bus.sent(SendEmail)[0]!.payload);
  expect(server.mails).toHaveLength(1);
});

it('shares one file among the recipients of a newsletter, and keeps it for later deliveries', async () => {
  const recipients = ['ada@example.com', 'bob@example.com', 'late@example.com'];
  server.rejections.set('late@example.com', '554 5.7.1 not today');
  const { subject, text, attachments } = email;
  await post('/newsletters', { subject, text, recipients, attachments });
  expect(arrived()).toEqual([intact, intact]);
  expect(storedSizes()).toEqual([file.byteLength]);
  server.rejections.clear();
  await post('/dead-letters/redrive', {});
  expect(arrived()).toEqual([intact, intact, intact]);
});

it('explains why an attachment is invalid or too large', async () => {
  const postAttachment = (candidate: object): Promise<{ status: number; body: string }> =>
    post('/emails', { ...email, attachments: [candidate] });
  const invalid = await postAttachment({ filename: 'a.txt', content: 'data:text/plain;base64,SGVsbG8=' });
  expect(invalid).toMatchObject({
    status: 400,
    body: expect.stringContaining('attachments.0.content must be the file'),
  });
  const nameless = await postAttachment({ filename: '../a', content: '' });
  expect(nameless).toMatchObject({ status: 400, body: expect.stringContaining('attachments.0.filename must be') });
  const large = [MAX_BYTES + 1, 3 * MAX_BYTES].map((bytes) => attachment(Buffer.alloc(bytes)));
  for (const candidate of large) {
    const body = expect.stringContaining(`attachments are limited to ${MAX_BYTES} bytes`);
    expect(await postAttachment(candidate)).toMatchObject({ status: 413, body });
  }
  expect((await post('/orders', { name: 'x'.repeat(2_000_000) })).status).toBe(413);
  expect(storedSizes()).toEqual([]);
});
