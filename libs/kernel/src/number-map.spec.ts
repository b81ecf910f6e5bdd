import { expect, it } from '@jest/globals';
import { NumberMap } from './number-map.js';

it('NumberMap agrees with a Map while it grows, shrinks and has colliding keys', () => {
  const [map, model] = [new NumberMap<object>(), new Map<number, object>()];
  const ascending = (keys: Iterable<number>) => [...keys].sort((left, right) => left - right);
  let seed = 1;
  const below = (limit: number) => (seed = (seed * 48_271) % 2_147_483_647) % limit;
  for (const addedPercent of [90, 1, 50]) {
    for (let step = 0; step < 30_000; step++) {
      const key = below(2_000) + below(3) * 2 ** 32;
      if (map.get(key) !== model.get(key)) throw new Error(`key ${key} differs at step ${step}`);
      const value = below(100) < addedPercent ? { step } : undefined;
      for (const each of [map, model]) {
        if (value === undefined) each.delete(key);
        else each.set(key, value);
      }
    }
    expect(ascending(map.keys())).toEqual(ascending(model.keys()));
    expect([map.size, map.values().length]).toEqual([model.size, model.size]);
  }
});
