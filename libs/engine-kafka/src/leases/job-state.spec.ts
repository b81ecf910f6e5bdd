import { expect, it } from '@jest/globals';
import { fromUtf8, utf8 } from '@trunkline/kernel';
import { decodeJobState, encodeJobState } from './job-state.js';

it('stores the crash count under the name that earlier releases read and write', () => {
  const state = { attempt: 3, crashes: 2, dueMs: 50 };
  const stored = { attempt: 3, deaths: 2, dueMs: 50 };
  expect(JSON.parse(fromUtf8(encodeJobState(state)))).toEqual(stored);
  expect(decodeJobState(utf8(JSON.stringify(stored)))).toEqual(state);
});
