import 'reflect-metadata';
import { once } from 'node:events';
import { type AddressInfo, type Socket, createServer } from 'node:net';
import { Injectable } from '@nestjs/common';
import { Test, type TestingModule } from '@nestjs/testing';
import { afterEach, describe, expect, it } from '@jest/globals';
import { EmbeddedBroker } from '@trunkline/engine-embedded';
import { kafka } from '@trunkline/engine-kafka';
import { redis } from '@trunkline/engine-redis';
import { Bus, type BusEngine, TrunklineHealthIndicator, TrunklineModule, Work, json, queue } from '@trunkline/nest';
import { RecordingLogger, freePort, startProcess, startRedis, until } from '@trunkline/test-support';

const Jobs = queue('jobs', json<number>());

@Injectable()
class Worker {
  readonly done: number[] = [];

  @Work(Jobs)
  work(job: number): void {
    this.done.push(job);
  }
}

let cleanups: (() => unknown)[] = [];
afterEach(async () => {
  for (const cleanup of cleanups.toReversed()) await cleanup();
  cleanups = [];
});

async function startApp(engine: BusEngine, logger: RecordingLogger): Promise<TestingModule> {
  const options = { service: 'shop', engine, logger, connectInBackground: true, limits: { connectWaitMs: 100_000 } };
  const app = await Test.createTestingModule({
    imports: [TrunklineModule.forRoot(options)],
    providers: [Worker],
  }).compile();
  cleanups.push(() => app.close());
  return await app.init();
}

const kafkaCase = {
  name: 'kafka',
  engine: (port: number, ms: number) => kafka({ brokers: [`127.0.0.1:${port}`], connectTimeoutMs: ms }),
  stoppedServer: async () => {
    const port = await freePort();
    const start = async () => {
      const broker = await EmbeddedBroker.start({ memory: true, listeners: `PLAINTEXT://127.0.0.1:${port}` });
      cleanups.unshift(() => broker.close());
    };
    return { port, start };
  },
};
const redisCase = {
  name: 'redis',
  engine: (port: number, ms: number) => {
    const requestTimeoutMs = Math.min(ms, 300_000);
    return redis({
      url: `redis://127.0.0.1:${port}`,
      connectTimeoutMs: ms,
      requestTimeoutMs,
      deliveryTimeoutMs: 600_000,
    });
  },
  stoppedServer: async () => {
    const server = await startRedis();
    cleanups.push(() => server.close());
    await server.kill();
    return { port: server.port, start: () => server.start() };
  },
};
const hasRedis = !(process.env['TRUNKLINE_MISSING'] ?? '').includes('redis-server');

describe.each(hasRedis ? [kafkaCase, redisCase] : [kafkaCase])(
  'connectInBackground on $name',
  ({ name, engine, stoppedServer }) => {
    it('starts before its server, reports that, and handles what was sent meanwhile', async () => {
      const server = await stoppedServer();
      const logger = new RecordingLogger();
      const app = await startApp(engine(server.port, 3_000), logger);
      const health = app.get(TrunklineHealthIndicator);
      expect(health.ready).toBe(false);
      const sent = Promise.all([1, 2, 3].map((job) => app.get(Bus).enqueue(Jobs, job, { key: 'k' })));
      await until('the failure is logged', () => logger.lines.length > 0);
      const message = expect.stringMatching(
        new RegExp(`^connecting to the ${name} engine: .*127.0.0.1:${server.port}`),
      );
      expect(await health.check()).toMatchObject({ trunkline: { status: 'down', message } });
      await expect(app.get(Bus).group(Jobs).pause()).rejects.toMatchObject({ code: 'ENGINE_UNAVAILABLE' });

      await server.start();
      await sent;
      await until('the jobs are done', () => health.ready && app.get(Worker).done.length === 3, 60_000);
      expect(app.get(Worker).done).toEqual([1, 2, 3]);
      expect(logger.lines.map((line) => `${line.level} ${line.message}`).toSorted()).toEqual([
        'info Bound Worker.work: work jobs',
        `info Connected to the ${name} engine`,
        expect.stringContaining(`warn The ${name} engine is not available`),
      ]);
    });

    it.each([
      ['connected', true],
      ['still disconnected', false],
    ])('keeps its process alive, and lets it exit after closing while %s', async (_, connects) => {
      const server = await stoppedServer();
      const app = await startProcess('test/integration/engines/lifecycle/late-broker-app.mjs', [
        name,
        String(server.port),
      ]);
      cleanups.push(() => app.kill());
      const logged = (text: string) => until(text, () => app.lines.some((line) => line.includes(text)));
      await logged('retrying in the background');
      if (connects) {
        await server.start();
        await logged(`Connected to the ${name} engine`);
      }
      expect(await app.stop()).toBe(0);
      expect(app.lines.at(-1)).toBe('closed');
    });

    it('closes in the middle of a connection attempt that would outlast this test', async () => {
      const sockets = new Set<Socket>();
      const silent = createServer((socket) => {
        sockets.add(socket);
        socket.on('error', () => {}).on('close', () => sockets.delete(socket));
        socket.resume();
      });
      await once(silent.listen(0, '127.0.0.1'), 'listening');
      cleanups.push(() => silent.close());
      const logger = new RecordingLogger();
      const app = await startApp(engine((silent.address() as AddressInfo).port, 600_000), logger);
      const sent = Promise.allSettled([app.get(Bus).enqueue(Jobs, 1)]);
      await until('it has connected', () => sockets.size > 0);

      await app.close();
      expect(await sent).toMatchObject([{ reason: { code: 'CLOSED' } }]);
      await until('its sockets are closed', () => sockets.size === 0);
      expect(logger.lines).toEqual([]);
    });
  },
);

describe.each(hasRedis ? [kafkaCase, redisCase] : [kafkaCase])('the start of $name', ({ engine, stoppedServer }) => {
  it('succeeds although the event loop is blocked for longer than connectTimeoutMs', async () => {
    const server = await stoppedServer();
    await server.start();
    const blocked = engine(server.port, 2_000);
    cleanups.push(() => blocked.close());
    const started = blocked.start();
    setImmediate(() => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 2_100));
    await expect(started).resolves.toBeUndefined();
  });
});
