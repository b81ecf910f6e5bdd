import { afterAll, describe, expect, it } from '@jest/globals';
import { EventPattern, MessagePattern, Transport } from '@nestjs/microservices';
import { SpanKind, trace } from '@opentelemetry/api';
import { EmbeddedBroker } from '@trunkline/engine-embedded';
import { kafka } from '@trunkline/engine-kafka';
import { memory } from '@trunkline/engine-memory';
import { redis } from '@trunkline/engine-redis';
import { type RedisServer, describeUnless, freePort, startRedis, until, whyLeftOut } from '@trunkline/test-support';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { lastValueFrom } from 'rxjs';
import { InMemorySpanExporter, NodeTracerProvider, SimpleSpanProcessor } from '../../../peers/opentelemetry.js';
import { eventCases } from '../../transport/events.js';
import { partitionCases } from '../../transport/partitions.js';
import { portedCases, prefetchCases } from '../../transport/ported.js';
import { recordCases, requestCases } from '../../transport/requests.js';
import { System } from '../../transport/system.js';

const WAIT_MS = 60_000;

function serverCases(system: System, stop: () => Promise<void>, restart: () => Promise<void>): void {
  requestCases(system);
  recordCases(system);
  eventCases(system);
  partitionCases(system);
  describe('of a ported service', () => {
    prefetchCases(system);
    portedCases(system);
  });

  it('reports an outage and its end, to a server and to idle clients with and without replaces', async () => {
    const { server } = await system.serve([]);
    const clients = [system.client(), system.client({ replaces: undefined })];
    for (const client of clients) await client.connect();
    const histories = [server, ...clients].map((each) => {
      const history: string[] = [];
      each.status.subscribe((status: string) => history.push(status));
      for (const event of ['error', 'disconnect', 'connect']) each.on(event, () => history.push(`on ${event}`));
      return history;
    });
    await stop();
    await until('all are disconnected', () => histories.every((each) => each.includes('disconnected')), WAIT_MS);
    await restart();
    await until('all are connected', () => histories.every((each) => each.includes('on connect')), WAIT_MS);
    for (const history of histories)
      expect(history).toEqual(['connected', 'disconnected', 'on error', 'on disconnect', 'connected', 'on connect']);
  });

  it('keeps the same pattern of two services apart by their prefixes', async () => {
    const optionsOf = (name: string) => ({ replaces: Transport.TCP, channelNames: { prefix: `${name}.` } }) as const;
    for (const service of ['products', 'users'])
      await system.serve([[MessagePattern({ cmd: 'findAll' }), () => service]], { ...optionsOf(service), service });
    const client = system.client(optionsOf('products'));
    const replies = Array.from({ length: 40 }, () => lastValueFrom(client.send({ cmd: 'findAll' }, {})));
    expect(new Set(await Promise.all(replies))).toEqual(new Set(['products']));
  });
}

describe('the transport on the broker', () => {
  let broker: EmbeddedBroker;
  let port: number;
  let dataDir: string;
  const start = async (): Promise<void> => {
    broker = await EmbeddedBroker.start({ dataDir, listeners: `PLAINTEXT://127.0.0.1:${port}` });
  };
  const system: System = new System(async () => {
    dataDir = mkdtempSync(join(tmpdir(), 'trunkline-transport-'));
    system.open.push({ close: () => broker.close().then(() => rmSync(dataDir, { recursive: true })) });
    port = await freePort();
    await start();
    return kafka({ brokers: [broker.bootstrap] });
  });
  serverCases(system, () => broker.close(), start);
});

describeUnless(whyLeftOut('redis-server'), 'the transport on Redis', () => {
  let server: RedisServer;
  const system: System = new System(async () => {
    system.open.push((server = await startRedis()));
    return redis({ url: server.url });
  });
  serverCases(
    system,
    () => server.kill(),
    () => server.start(),
  );
});

describe('the transport with OpenTelemetry', () => {
  const system = new System(() => memory());
  const spans = new InMemorySpanExporter();
  const provider = new NodeTracerProvider({ spanProcessors: [new SimpleSpanProcessor(spans)] });
  afterAll(() => trace.disable());

  it.each([Transport.NATS, undefined] as const)("continues the sender's trace, with replaces: %s", async (replaces) => {
    provider.register();
    spans.reset();
    await system.serve(
      [
        [MessagePattern('get'), () => 1],
        [EventPattern('seen'), () => {}],
      ],
      { replaces },
    );
    const client = system.client({ replaces });
    const { traceId } = await trace.getTracer('web').startActiveSpan('GET /', async (span) => {
      await lastValueFrom(client.send('get', {}));
      await lastValueFrom(client.emit('seen', {}));
      return span.spanContext();
    });
    await until('all spans have ended', () => spans.getFinishedSpans().length >= 4);
    expect(spans.getFinishedSpans().map((span) => span.spanContext().traceId)).toEqual(Array(4).fill(traceId));
    expect(spans.getFinishedSpans().map(({ kind }) => kind)).toEqual(
      expect.arrayContaining([SpanKind.CLIENT, SpanKind.PRODUCER]),
    );
  });
});
