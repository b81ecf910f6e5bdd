import 'reflect-metadata';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { FastifyAdapter, type NestFastifyApplication } from '@nestjs/platform-fastify';
import { Test } from '@nestjs/testing';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { trace } from '@opentelemetry/api';
import { InMemorySpanExporter, NodeTracerProvider, SimpleSpanProcessor } from '../../../test/peers/opentelemetry.js';
import { SMTPServer } from 'smtp-server';
import { freePort, until } from '@trunkline/test-support';
import { AppModule } from './app.module.js';
import { emailConfig } from './config.js';

const spans = new InMemorySpanExporter();
const provider = new NodeTracerProvider({ spanProcessors: [new SimpleSpanProcessor(spans)] });
const dataDir = mkdtempSync(join(tmpdir(), 'trunkline-email-traces-'));
const subjects: string[] = [];
const smtp = new SMTPServer({
  authOptional: true,
  disabledCommands: ['STARTTLS'],
  onData(stream, _session, done) {
    let text = '';
    stream.on('data', (part: Buffer) => (text += part.toString()));
    stream.on('end', () => {
      subjects.push(/^Subject: (.*)$/m.exec(text)?.[1]?.trim() ?? '');
      done();
    });
  },
});
let app: NestFastifyApplication;

beforeAll(async () => {
  provider.register();
  const smtpPort = await freePort();
  await new Promise<void>((listening) => smtp.listen(smtpPort, '127.0.0.1', listening));
  const config = emailConfig({ EMAIL_DATA_DIR: dataDir, SMTP_URL: `smtp://127.0.0.1:${smtpPort}` });
  const module = await Test.createTestingModule({ imports: [AppModule.with(config)] }).compile();
  app = module.createNestApplication<NestFastifyApplication>(new FastifyAdapter());
  await app.init();
});

afterAll(async () => {
  await app.close();
  await new Promise<void>((closed) => smtp.close(closed));
  await provider.shutdown();
  trace.disable();
  rmSync(dataDir, { recursive: true, force: true });
});

it('one trace spans from POST /orders to the mail server', async () => {
  const traceId = '0af7651916cd43dd8448eb211c80319c';
  const order = {
    id: 'o-1',
    email: 'ada@example.com',
    name: 'Ada',
    items: [{ product: 'bell', quantity: 1, price: 2 }],
  };
  const headers = { traceparent: `00-${traceId}-b7ad6b7169203331-01` };
  const response = await app.inject({ method: 'POST', url: '/orders', payload: order, headers });
  expect(response.statusCode).toBe(202);
  const last = await until('the e-mail is sent', () => {
    return spans.getFinishedSpans().find(({ name }) => name === 'smtp send');
  });
  await until('the job handler has finished', () =>
    spans.getFinishedSpans().some(({ name }) => name === 'process email.send'),
  );
  expect(subjects).toEqual(['Your order o-1']);
  const path: string[] = [];
  for (let span: typeof last | undefined = last; span !== undefined;) {
    expect(span.spanContext().traceId).toBe(traceId);
    path.unshift(span.name);
    const parentId: string | undefined = span.parentSpanContext?.spanId;
    span = spans.getFinishedSpans().find((other) => other.spanContext().spanId === parentId);
  }
  expect(path).toEqual([
    'POST /orders',
    'publish orders.placed',
    'process orders.placed',
    'enqueue email.send',
    'process email.send',
    'smtp send',
  ]);
});

it('GET /metrics counts the queued e-mail', async () => {
  const { body, headers } = await app.inject({ method: 'GET', url: '/metrics' });
  expect(headers['content-type']).toContain('text/plain');
  const sent = /^messaging_client_sent_messages_total\{.*"email\.send".*\} (\d+)$/m.exec(body);
  expect(sent?.[1]).toBe('1');
});
