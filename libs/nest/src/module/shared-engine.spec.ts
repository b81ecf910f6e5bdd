import { expect, it, jest } from '@jest/globals';
import type { BusEngine } from '@trunkline/bus';
import { memory } from '@trunkline/engine-memory';
import { sharedEngine } from './shared-engine.js';

it("has the engine's current capabilities, and not a copy", () => {
  const engine = memory();
  const view = sharedEngine(engine);
  Object.assign(engine, { capabilities: { ...engine.capabilities, durable: true } });
  expect(view.capabilities).toBe(engine.capabilities);
});

it('passes on the listener for stored messages', async () => {
  const publish = jest.fn<BusEngine['publish']>();
  const onStored = (): void => {};
  await sharedEngine(Object.assign(memory(), { publish })).publish([], onStored);
  expect(publish).toHaveBeenCalledWith([], onStored);
});

it.each([{ brokers: ['localhost:9092'] }, Promise.resolve(memory())])('rejects %p, which is not an engine', (given) => {
  expect(() => sharedEngine(given as never)).toThrow('the result of kafka(), redis(), embedded() or memory()');
});
