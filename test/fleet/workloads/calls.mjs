/** Shorter than the 10 s after which a silent member loses its partitions, so a call cannot wait for that. */
const TIMEOUT_MS = 8_000;

export const CALLS = [
  {
    name: 'quote',
    service: 'shop',
    everyMs: 250,
    item: (between) => ({ habit: 'ignores', durationMs: between(0, 200) }),
  },
  {
    name: 'charge',
    service: 'shop',
    options: { redeliver: false },
    everyMs: 500,
    item: (between) => ({ habit: 'ignores', durationMs: between(100, 900) }),
  },
  {
    name: 'preview',
    service: 'documents',
    everyMs: 500,
    item: (between) => ({ habit: 'ignores', durationMs: between(500, 2_000) }),
  },
].map((workload) => ({ ...workload, pattern: 'call', options: { timeoutMs: TIMEOUT_MS, ...workload.options } }));
