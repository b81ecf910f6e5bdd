// A shutdown whose last sends are slow, although the server is healthy.
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { type Socket, connect, createServer } from 'node:net';
import { setTimeout as delay } from 'node:timers/promises';
import { afterAll, expect } from '@jest/globals';
import { Bus, bytes, topic } from '@trunkline/bus';
import { busInternals } from '@trunkline/bus/internal';
import { EmbeddedBroker } from '@trunkline/engine-embedded';
import { kafka } from '@trunkline/engine-kafka';
import { redis } from '@trunkline/engine-redis';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { RecordingLogger, freePort, itUnless, startRedis, whyLeftOut } from '@trunkline/test-support';

const BYTES_PER_MS = 1_000;
const Usage = topic('usage', bytes());
const servers: { close(): unknown }[] = [];
afterAll(() => Promise.all(servers.map((server) => server.close())));

/** Forwards `port` to `target`. Each connection sends 1 MB/s to the server. */
async function slowLink(port: number, target: number): Promise<void> {
  const link = createServer((client: Socket) => {
    const server = connect(target, '127.0.0.1');
    for (const socket of [client, server])
      socket.on('error', () => {}).on('close', () => [client, server].forEach((each) => each.destroy()));
    server.pipe(client);
    client.on('data', (chunk) => {
      client.pause();
      void delay(chunk.length / BYTES_PER_MS).then(() => server.write(chunk, () => client.resume()));
    });
  });
  servers.push(link);
  await once(link.listen(port, '127.0.0.1'), 'listening');
}

const ENGINES = {
  Redis: async (port: number) => {
    const server = await startRedis();
    servers.push(server);
    await slowLink(port, Number(new URL(server.url).port));
    return redis({ url: `redis://127.0.0.1:${port}` });
  },
  'the broker': async (port: number) => {
    const target = await freePort();
    const set = { 'advertised.listeners': `PLAINTEXT://127.0.0.1:${port}` };
    servers.push(await EmbeddedBroker.start({ memory: true, listeners: `PLAINTEXT://127.0.0.1:${target}`, set }));
    await slowLink(port, target);
    return kafka({ brokers: [`127.0.0.1:${port}`] });
  },
};

async function outcome(name: keyof typeof ENGINES, isAwaited: boolean) {
  const [engine, logger] = [await ENGINES[name](await freePort()), new RecordingLogger()];
  const bus = new Bus({ service: 'meter', engine, logger, clock: nodeClock, random: nodeRandom });
  await bus.start();
  await bus.publish(Usage, randomBytes(1));
  await busInternals(bus).handlerControl.stop();
  await delay(24_000);
  const sends = Promise.allSettled(Array.from({ length: 900 }, () => bus.publish(Usage, randomBytes(10_000))));
  if (isAwaited) await sends;
  await bus.drain();
  return {
    stored: (await sends).filter(({ status }) => status === 'fulfilled').length,
    lines: logger.messages('warn'),
  };
}

for (const name of ['Redis', 'the broker'] as const) {
  const reason = name === 'Redis' ? whyLeftOut('redis-server') : undefined;
  itUnless(reason, `stores the sends of a slow hook on ${name}, awaited or not`, async () => {
    const stored = { stored: 900, lines: [] };
    const [awaited, unawaited] = await Promise.all([outcome(name, true), outcome(name, false)]);
    expect({ awaited, unawaited }).toEqual({ awaited: stored, unawaited: stored });
  });
}
