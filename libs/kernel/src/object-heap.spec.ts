import { expect, it } from '@jest/globals';
import { SimRandom } from '@trunkline/test-support';
import { ObjectHeap } from './object-heap.js';

it('keeps the smallest item first while items are added, changed and removed', () => {
  const random = new SimRandom(1);
  const items = Array.from({ length: 100 }, () => ({ value: 0, heapIndex: -1 }));
  const heap = new ObjectHeap<(typeof items)[number]>((a, b) => a.value < b.value);
  const contents = new Set<(typeof items)[number]>();
  for (let step = 0; step < 3_000; step++) {
    const item = (random.below(2) === 0 ? heap.first : undefined) ?? items[random.below(items.length)]!;
    if (random.below(5) === 0) {
      heap.remove(item);
      contents.delete(item);
    } else {
      item.value = step + random.below(1_000);
      heap.put(item);
      contents.add(item);
    }
    const smallest = Math.min(...Array.from(contents, ({ value }) => value));
    expect([heap.size, heap.first?.value ?? Infinity]).toEqual([contents.size, smallest]);
  }
});
