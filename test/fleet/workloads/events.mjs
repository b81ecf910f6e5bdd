export const EVENTS = [
  {
    name: 'orders',
    service: 'shop',
    everyMs: 300,
    brokenEvery: 5,
    item: (between) => ({ habit: 'ignores', durationMs: between(0, 300), key: `order-${between(1, 20)}` }),
  },
  {
    name: 'stock',
    service: 'shop',
    everyMs: 1_000,
    item: (between) => ({ habit: 'reads', durationMs: between(100, 1_500), key: `product-${between(1, 12)}` }),
  },
  {
    name: 'uploads',
    service: 'documents',
    everyMs: 3_000,
    item: (between) => ({ habit: 'ignores', durationMs: between(12_000, 16_000), key: `file-${between(1, 40)}` }),
  },
  {
    name: 'edits',
    service: 'documents',
    everyMs: 3_000,
    item: (between) => ({ habit: 'reads', durationMs: between(8_000, 16_000), key: `file-${between(1, 40)}` }),
  },
  {
    name: 'scans',
    service: 'documents',
    everyMs: 1_500,
    item: (between) => ({ habit: 'blocks', durationMs: between(50, 200), key: `file-${between(1, 40)}` }),
  },
].map((workload) => ({ ...workload, pattern: 'topic' }));
