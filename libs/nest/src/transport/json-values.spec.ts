// test/integration/engines/migrations/nest-transports.spec.ts compares the values with those of Nest's own transports.
import 'reflect-metadata';
import { afterEach, expect, it } from '@jest/globals';
import type { MessageHandler } from '@nestjs/microservices';
import { memory } from '@trunkline/engine-memory';
import { silentLogger } from '@trunkline/kernel';
import { until } from '@trunkline/test-support';
import { lastValueFrom } from 'rxjs';
import { type PacketOptions, TrunklineClient, TrunklineServer, type TrunklineServerOptions } from './index.js';

let engine = memory();
const open: { close(): Promise<void> }[] = [];
afterEach(async () => {
  for (const each of open.splice(0)) await each.close();
  engine = memory();
});

type Handler = Parameters<TrunklineServer['addHandler']>;
const echo: MessageHandler = async (data: unknown) => data;

async function serve(options: Partial<TrunklineServerOptions>, ...handlers: Handler[]): Promise<TrunklineServer> {
  const server = new TrunklineServer({ service: 'rules', engine, logger: silentLogger, ...options });
  open.push(server);
  for (const handler of handlers) server.addHandler(...handler);
  await new Promise((resolve, reject) => void server.listen((error) => (error ? reject(error as Error) : resolve(0))));
  return server;
}

function connect(options: PacketOptions): TrunklineClient {
  const client = new TrunklineClient({ service: 'web', engine, ...options });
  open.unshift(client);
  return client;
}

it.each(['json', 'kafka'] as const)(
  'a JSON client keeps its values with a server that has values: %s',
  async (values) => {
    await serve({ values }, ['echo', echo]);
    const client = connect({ values: 'json' });
    const sent = [false, 15, '15', '{"a":1}', { key: 'theme', value: 'dark' }];
    expect(await Promise.all(sent.map((data) => lastValueFrom(client.send('echo', data))))).toEqual(sent);
  },
);

it('a value that is not JSON fails a request and dead-letters an event', async () => {
  const server = await serve({ values: 'json' }, ['echo', echo], ['seen', echo, true]);
  const client = connect({});
  await expect(lastValueFrom(client.send('echo', 'text'))).rejects.toMatchObject({
    message: expect.stringContaining("set values: 'json' in its sender"),
  });
  await lastValueFrom(client.emit('seen', 'text'));
  await until('it is dead-lettered', () => server.health().lanes.some(({ deadLettered }) => deadLettered === 1));
});

it('broadcast reaches every instance, except for requests and handlers that opt out', async () => {
  const runs: string[] = [];
  const record =
    (name: string): MessageHandler =>
    async () =>
      runs.push(name);
  for (let instance = 0; instance < 2; instance++)
    await serve(
      { broadcast: true },
      ['all', record('all'), true],
      ['one', record('one'), true, { broadcast: false }],
      ['call', record('call')],
    );
  const client = connect({});
  for (const pattern of ['one', 'all']) await lastValueFrom(client.emit(pattern, {}));
  await lastValueFrom(client.send('call', {}));
  await until('all have run', () => runs.length >= 4);
  expect(runs.toSorted()).toEqual(['all', 'all', 'call', 'one']);
});

it.each<[Partial<TrunklineServerOptions>, Handler[], string]>([
  [{ values: 'JSON' as never }, [], "values must be 'kafka' or 'json'"],
  [{ values: 'json', parser: {} }, [], 'cannot be combined with parser'],
  [{ values: 'json' }, [['orders.*', echo]], 'has a wildcard'],
  [{ values: 'json' }, [['orders.>', echo]], 'has a wildcard'],
  [
    {},
    [
      ['a', async () => {}, true],
      ['a', async () => {}, true, { broadcast: true }],
    ],
    'the same broadcast setting',
  ],
])('start-up fails for %j and %j', async (options, handlers, message) => {
  await expect(serve(options, ...handlers)).rejects.toThrow(message);
});
