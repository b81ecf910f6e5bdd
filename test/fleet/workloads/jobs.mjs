export const JOBS = [
  {
    name: 'mail',
    service: 'shop',
    everyMs: 300,
    brokenEvery: 10,
    item: (between) => ({ habit: 'ignores', durationMs: between(0, 600) }),
  },
  {
    name: 'ledger',
    service: 'shop',
    options: { priorities: 3, tracked: true },
    everyMs: 400,
    brokenEvery: 10,
    item: (between) => ({
      habit: 'ignores',
      durationMs: between(50, 900),
      key: `account-${between(1, 6)}`,
      priority: between(1, 3),
    }),
  },
  {
    name: 'sync',
    service: 'shop',
    everyMs: 700,
    item: (between) => ({ habit: 'reads', durationMs: between(100, 1_500), key: `customer-${between(1, 6)}` }),
  },
  // Imports and exports can outlast the 10 s after which a shutdown aborts their signals.
  {
    name: 'import',
    service: 'documents',
    options: { tracked: true },
    everyMs: 2_000,
    item: (between) => ({ habit: 'ignores', durationMs: between(12_000, 16_000) }),
  },
  {
    name: 'export',
    service: 'documents',
    options: { priorities: 2 },
    everyMs: 2_000,
    item: (between) => ({ habit: 'reads', durationMs: between(8_000, 16_000), priority: between(1, 2) }),
  },
  {
    name: 'render',
    service: 'documents',
    everyMs: 2_000,
    item: (between) => ({ habit: 'blocks', durationMs: between(50, 300) }),
  },
].map((workload) => ({ ...workload, pattern: 'queue' }));
