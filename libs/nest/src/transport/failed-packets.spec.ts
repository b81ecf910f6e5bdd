import 'reflect-metadata';
import { afterEach, expect, it } from '@jest/globals';
import { KafkaResponseDeserializer } from '@nestjs/microservices/deserializers/kafka-response.deserializer.js';
import { memory } from '@trunkline/engine-memory';
import { until } from '@trunkline/test-support';
import { lastValueFrom, of, throwError, toArray } from 'rxjs';
import { TrunklineClient, type TrunklineClientOptions, TrunklineServer } from './index.js';

const RESULTS: Record<string, unknown> = {
  fine: 'fine',
  failing: throwError(() => new RangeError('no connections left')),
  garbled: 'garbled',
  bigint: { total: 1n },
  large: 'x'.repeat(2_000_000),
  gap: of('first', 'x'.repeat(2_000_000), 'last'),
};

let server: TrunklineServer;
let client: TrunklineClient;

async function start(options: Partial<TrunklineClientOptions> = {}): Promise<void> {
  const engine = memory();
  server = new TrunklineServer({ service: 'orders', engine });
  server.addHandler('get', async (name: string) => RESULTS[name]);
  await new Promise((resolve) => void server.listen(resolve));
  client = new TrunklineClient({ service: 'shop', engine, timeoutMs: 2_000, ...options });
}

afterEach(async () => {
  await client.close();
  await server.close();
});

const get = (name: string): Promise<unknown[]> => lastValueFrom(client.send<unknown>('get', name).pipe(toArray()));

it.each([
  ['bigint', 'BigInt'],
  ['large', 'MESSAGE_TOO_LARGE'],
  ['gap', 'MESSAGE_TOO_LARGE'],
])('a response that cannot be sent fails its request with the reason: %s', async (name, reason) => {
  await start();
  await expect(get(name)).rejects.toEqual({ status: 'error', message: expect.stringContaining(reason) });
});

it('a response that cannot be deserialized fails its own request, with the reason', async () => {
  const standard = new KafkaResponseDeserializer();
  const deserialize = (record: { value: unknown }) => {
    if (record.value === 'garbled') throw new Error('unknown schema');
    return standard.deserialize(record);
  };
  await start({ deserializer: { deserialize } });
  const [garbled, fine] = await Promise.allSettled([get('garbled'), get('fine')]);
  expect(garbled).toMatchObject({ reason: { message: expect.stringContaining('unknown schema') } });
  expect(fine).toMatchObject({ value: ['fine'] });
});

it('an event with more headers than a server accepts is rejected at the client', async () => {
  await start();
  const headers = Object.fromEntries(Array.from({ length: 101 }, (_, index) => [`h${index}`, 'x']));
  await expect(lastValueFrom(client.emit('get', { value: 'fine', headers }))).rejects.toThrow('limits.maxHeaders');
});

it('counts a request that gets an error as one failed attempt', async () => {
  await start();
  await Promise.allSettled([get('failing'), get('fine')]);
  const { health, outcomes } = await until('both are handled', () =>
    server.bus.metrics().handlers.find((handler) => handler.health.handled === 2),
  );
  expect({ errors: [...outcomes.failed.keys()], retried: health.retried }).toEqual({
    errors: ['RangeError'],
    retried: 0,
  });
});
