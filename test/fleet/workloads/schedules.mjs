export const SCHEDULES = [
  {
    name: 'report',
    service: 'documents',
    pattern: 'schedule',
    everyMs: 2_000,
    // The key makes the checker count two times of the schedule that run concurrently.
    item: () => ({ habit: 'ignores', durationMs: 1_500, key: 'report' }),
  },
];
