import 'reflect-metadata';
import { afterEach, describe, expect, it } from '@jest/globals';
import { memory } from '@trunkline/engine-memory';
import { until } from '@trunkline/test-support';
import { lastValueFrom } from 'rxjs';
import { fixed } from '../index.js';
import { TrunklineClient, TrunklineServer } from './index.js';

let server: TrunklineServer;
let client: TrunklineClient;
afterEach(async () => {
  await client.close();
  await server.close();
});

/** Sets the fields directly: Nest 11.0 has neither the hooks nor their setters. */
async function start(events: string[], hooks: object): Promise<void> {
  const engine = memory();
  const logger = { debug() {}, info() {}, warn() {}, error() {} };
  server = new TrunklineServer({ service: 'server', engine, logger, retry: { attempts: 2, backoff: fixed(1) } });
  Object.assign(server, hooks);
  server.addHandler('echo', async (data: string) => (events.push('handler'), data));
  server.addHandler('event', async () => void events.push('handler'), true);
  await server.listen((error) => expect(error).toBeUndefined());
  client = new TrunklineClient({ service: 'client', engine });
}

describe("Nest's processing hooks", () => {
  it('run around a handler', async () => {
    const events: string[] = [];
    await start(events, {
      onProcessingStartHook: (_id: unknown, _context: unknown, run: () => unknown) => {
        events.push('start');
        run();
      },
      onProcessingEndHook: () => events.push('end'),
    });
    expect(await lastValueFrom(client.send('echo', 'hello'))).toBe('hello');
    await until('the end hook ran', () => events.length === 3);
    expect(events).toEqual(['start', 'handler', 'end']);
  });

  it('are optional', async () => {
    await start([], { onProcessingStartHook: undefined, runWithProcessingHooks: undefined });
    expect(await lastValueFrom(client.send('echo', 'hello'))).toBe('hello');
  });

  it('fail the attempt when the start hook rejects', async () => {
    const events: string[] = [];
    await start(events, { onProcessingStartHook: () => Promise.reject(new Error('no tracer')) });
    await lastValueFrom(client.emit('event', 'hello'));
    await until('a dead letter', () => server.health().lanes.some(({ deadLettered }) => deadLettered === 1));
    expect(events).toEqual([]);
  });
});
