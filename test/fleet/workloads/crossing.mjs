/** For two combined servers: each handler first sends to the server that does not hold its own channel. */
export const CROSSING = [
  { name: 'signups', pattern: 'topic', sendsTo: { name: 'welcome', pattern: 'queue' } },
  { name: 'invoice', pattern: 'queue', sendsTo: { name: 'invoiced', pattern: 'topic' } },
].map((workload) => ({
  ...workload,
  service: 'shop',
  everyMs: 2_000,
  item: (between) => ({ habit: 'ignores', durationMs: between(0, 300), key: `customer-${between(1, 6)}` }),
}));
