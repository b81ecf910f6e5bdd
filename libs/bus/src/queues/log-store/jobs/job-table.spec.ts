import { expect, it } from '@jest/globals';
import { JobTable } from './job-table.js';
import { Reservations } from './reservations.js';

it('retains the jobs that finished last, also when ids are used again', () => {
  const table = new JobTable();
  table.apply(['keep', 1e9, 1_500], 1);
  let expected: string[] = [];
  for (let step = 1; step <= 6_000; step++) {
    const [id, run] = [`job-${step % 3 === 0 ? step - 1_001 : step}`, `run-${step}`];
    table.apply(['reserve', id, run, 'skip', 0], step);
    table.apply(['complete', id, run, '', 'q/0/0', null], step);
    table.trim(step);
    expected = [...expected.filter((each) => each !== id), id].slice(-1_500);
  }
  expect([...table.finished.keys()]).toEqual(expected);
  table.trim(1e9 + 5_999);
  expect([...table.finished.values()].map(({ run }) => run)).toEqual(['run-6000']);
});

it('drops the oldest reservations beyond the limit', () => {
  const reservations = new Reservations();
  for (const [id, run] of ['ar', 'br', 'br', 'as', 'cs', 'dt']) reservations.set(id!, run!, ['skip', 1, 0]);
  expect(reservations.take('d', 's')).toBeUndefined();
  expect(reservations.size).toBe(5);
  reservations.trim(2);
  expect([...reservations].map(([id, run]) => id + run)).toEqual(['cs', 'dt']);
  expect([reservations.has('a', 's'), reservations.has('c', 's')]).toEqual([false, true]);
});
