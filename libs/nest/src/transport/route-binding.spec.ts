import 'reflect-metadata';
import { expect, it, jest } from '@jest/globals';
import { MemoryEngine } from '@trunkline/engine-memory';
import { RecordingLogger } from '@trunkline/test-support';
import { TrunklineServer } from './index.js';

it('tells the engine which subscriptions serve requests, without a warning', async () => {
  const [engine, logger] = [new MemoryEngine(), new RecordingLogger()];
  const subscribe = jest.spyOn(engine, 'subscribe');
  await engine.start();
  await engine.ensure([{ channel: 'stock.eu' }]);
  const server = new TrunklineServer({ service: 'shop', engine, logger });
  server.addHandler('price', async () => 1);
  server.addHandler(/^stock\.\w+$/, async () => 1);
  server.addHandler('sold', async () => {}, true);
  await server.listen((error) => expect(error).toBeUndefined());
  await server.close();
  const served = subscribe.mock.calls.flatMap(([{ channels, hasCallers }]) => (hasCallers === true ? channels : []));
  expect(served.toSorted()).toEqual(['price', 'stock.eu']);
  expect(logger.messages('warn')).toEqual([]);
});
