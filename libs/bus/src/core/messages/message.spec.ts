import { expect, it } from '@jest/globals';
import type { Delivery } from '../engine.js';
import { historyOf } from './message.js';

const FIRST: Delivery = {
  channel: 'jobs',
  partition: 0,
  offset: 0,
  key: null,
  value: null,
  headers: new Map(),
  timestampMs: 0,
  attempt: 1,
};

it('does not translate a delivery that has only the current names', () => {
  const delivery = { ...FIRST, crashes: 2, localState: 'waited' };
  expect(historyOf(delivery)).toBe(delivery);
});

it.each([
  [{ deaths: 3 }, { crashes: 3, localState: undefined }],
  [{ memory: 'waited' }, { crashes: 0, localState: 'waited' }],
  [
    { crashes: 0, deaths: 9, localState: 'waited' },
    { crashes: 9, localState: 'waited' },
  ],
])('reads the deprecated names in %j', (fields, history) => {
  expect(historyOf({ ...FIRST, ...fields })).toEqual(history);
});
