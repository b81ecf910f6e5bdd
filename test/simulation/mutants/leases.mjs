// Bugs in the dispatcher of leased jobs.
export const LEASES = [
  {
    name: 'the dispatcher does not ask its source whether a lease holds',
    source: 'a job never starts on an expired lease',
    foundBy: 'libs/bus/src/engine-kit/leases/lease-dispatcher.spec.ts',
    changes: [
      {
        file: 'libs/bus/src/engine-kit/leases/lease-dispatcher.ts',
        find: ' || this.#options.source.holds?.(held.lease) === false',
        replace: '',
      },
    ],
  },
];
