import { expect, it } from '@jest/globals';
import { Deque } from './deque.js';

it.each([1, 2, 3])('behaves like an array while it grows and empties (seed %i)', (seed) => {
  const below = (limit: number) => ((seed = (Math.imul(seed, 1_103_515_245) + 12_345) >>> 0) >>> 8) % limit;
  const deque = new Deque<string | number>();
  let model: (string | number)[] = [];
  for (let step = 0; step < 1_200; step++) {
    const item = step % 2 === 0 ? step : `item ${step}`;
    const roll = below(100);
    const addsPercent = step % 400 < 150 ? 85 : 10;
    if (roll < addsPercent) {
      deque.push(item);
      model.push(item);
    } else if (roll < 98 || model.length === 0) expect(deque.shift()).toBe(model.shift());
    else {
      const chosen = model[below(model.length)];
      if (roll === 98) deque.retain((each) => each !== chosen);
      else expect(deque.removeWhere((each) => each === chosen)).toEqual([chosen]);
      model = model.filter((each) => each !== chosen);
    }
    const { length, isEmpty } = deque;
    expect({ items: [...deque].join(), length, isEmpty, first: deque.peek() }).toEqual({
      items: model.join(),
      length: model.length,
      isEmpty: model.length === 0,
      first: model[0],
    });
  }
});

it('is empty after it is drained', () => {
  const deque = new Deque<number>();
  for (const item of [1, 2, 3]) deque.push(item);
  deque.shift();
  expect(deque.drain()).toEqual([2, 3]);
  expect({ length: deque.length, next: deque.shift() }).toEqual({ length: 0, next: undefined });
});
