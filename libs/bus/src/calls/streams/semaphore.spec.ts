import { setImmediate } from 'node:timers/promises';
import { expect, it } from '@jest/globals';
import { Semaphore } from './semaphore.js';

it('a released permit goes to the first waiter that has not given up', async () => {
  const semaphore = new Semaphore(1);
  const release = await semaphore.acquire(new AbortController().signal);
  const impatient = new AbortController();
  const abandoned = semaphore.acquire(impatient.signal);
  const patient = semaphore.acquire(new AbortController().signal);
  impatient.abort();
  expect(await abandoned).toBeUndefined();
  release?.();
  expect(await Promise.race([patient, setImmediate('still waiting')])).toEqual(expect.any(Function));
  expect(semaphore.inUse).toBe(1);
});
