import 'reflect-metadata';
import { expect, it } from '@jest/globals';
import { MemoryEngine, memory } from '@trunkline/engine-memory';
import { TrunklineClient } from './index.js';

it("unwraps a client to its engine, with the members that are not in the engines' port", async () => {
  const engine = Object.assign(memory(), { bootstrap: 'localhost:9092' });
  const client = new TrunklineClient({ service: 'client', engine });
  expect(client.unwrap()).toBeInstanceOf(MemoryEngine);
  expect(client.unwrap<typeof engine>().bootstrap).toBe('localhost:9092');
  await client.close();
});
