export const EVENTS = [
  {
    name: 'orders',
    service: 'shop',
    pattern: 'topic',
    everyMs: 300,
    brokenEvery: 5,
    item: (between) => ({ habit: 'ignores', durationMs: between(0, 300), key: `order-${between(1, 20)}` }),
  },
];
