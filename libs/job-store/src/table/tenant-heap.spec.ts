import { expect, it } from '@jest/globals';
import { SimRandom } from '@trunkline/test-support';
import { NONE } from './rows.js';
import { TenantHeap } from './tenant-heap.js';
import { Tenant, type TenantJobs, goesBefore } from './tenant.js';

// The names differ before, at and after the bytes that an entry holds, and UTF-16 would order some of them differently.
const PREFIXES = ['', 'tenan', 'tenant', 'tenant-0001', 'tenant-00001', 'tenant-000001-with-a-long-name'];
const SUFFIXES = ['a', 'a\0', 'ab', 'b', 'é', '\uffff', '\u{10000}'];

it('keeps the tenant that goes first on top while tenants are added, changed and removed', () => {
  const random = new SimRandom(1);
  const names = PREFIXES.flatMap((prefix) => SUFFIXES.map((suffix) => prefix + suffix));
  const items = names.map((name, at) => ({ tenant: new Tenant(name, at + 1), handle: NONE }) as TenantJobs);
  const heap = new TenantHeap();
  const contents = new Set<TenantJobs>();
  for (let step = 0; step < 3_000; step++) {
    const item = (random.below(2) === 0 ? heap.first : undefined) ?? items[random.below(items.length)]!;
    if (random.below(5) === 0 && contents.delete(item)) heap.remove(item);
    else {
      item.tenant.load = random.below(8) === 0 ? 1 / 3 : 0;
      item.tenant.pass = Math.floor(step / 100) + random.below(2);
      heap.put(item);
      contents.add(item);
    }
    const [first] = Array.from(contents, ({ tenant }) => tenant).sort((a, b) => (goesBefore(a, b) ? -1 : 1));
    expect({ size: heap.size, first: heap.first?.tenant.name }).toEqual({ size: contents.size, first: first?.name });
  }
});
