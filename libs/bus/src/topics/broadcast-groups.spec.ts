import { expect, it } from '@jest/globals';
import { BusWorld } from '@trunkline/test-support';
import { text } from '../core/contracts/codec.js';
import { topic } from '../core/contracts/contract.js';
import { Reject } from '../core/errors/error.js';

it('gives each event to every broadcast subscriber of every process, with dead letters for each group', async () => {
  const world = new BusWorld();
  const Changed = topic('prices.changed', text());
  const seen: string[] = [];
  const buses = ['first', 'second'].map((process) => {
    const bus = world.bus('shop');
    bus.subscribe(Changed, () => void seen.push(`${process} sockets`), { broadcast: true });
    const clearCache = () => {
      seen.push(`${process} cache`);
      throw new Reject('the cache is unavailable');
    };
    bus.subscribe(Changed, clearCache, { broadcast: true, group: 'cache' });
    return bus;
  });
  await Promise.all(buses.map((bus) => bus.start()));
  await buses[0]!.publish(Changed, 'anvil');
  await world.pass(1_000);
  expect(seen.toSorted()).toEqual(['first cache', 'first sockets', 'second cache', 'second sockets']);
  const letters: unknown[] = [];
  for await (const letter of buses[0]!.deadLetters('prices.changed.shop.cache.broadcast').list()) letters.push(letter);
  expect(letters).toHaveLength(2);
  expect(buses[0]!.handler('subscribe prices.changed cache broadcast')?.health().deadLettered).toBe(1);
  expect(buses[0]!.handler('subscribe prices.changed broadcast')?.health().deadLettered).toBe(0);
  await world.close();
});
