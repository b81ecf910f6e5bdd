import { afterEach, expect, it, jest } from '@jest/globals';
import { RunSignals } from './run-signals.js';

afterEach(() => void jest.restoreAllMocks());

// The self-test runs once, so this file has one test.
it('counts an obtained signal as noticed on a runtime that hides a derivation after the abort', () => {
  const any = AbortSignal.any.bind(AbortSignal);
  const isWatched = (signal: AbortSignal) => Object.hasOwn(signal, 'aborted');
  jest.spyOn(AbortSignal, 'any').mockImplementation((all) => (all.some(isWatched) ? AbortSignal.abort() : any(all)));
  const signals = new RunSignals();
  signals.create().abort(new Error('closing'));
  expect(signals.mayHaveNoticed()).toBe(false);
  signals.wasObtained = true;
  expect(signals.mayHaveNoticed()).toBe(true);
});
