import { describe, expect, it } from '@jest/globals';
import { VirtualClock } from '@trunkline/platform';
import { TrunklineError } from '../../core/errors/error.js';
import type { BusLimits } from '../../core/options/limits.js';
import { CallOrder, type JobCall } from './call-order.js';

function setUp(maxPendingSends = 100) {
  const clock = new VirtualClock();
  const order = new CallOrder(
    { clock, limits: { maxPendingSends, maxPendingSendBytes: 1_000 } as Required<BusLimits> },
    'saves',
  );
  const started: string[] = [];
  const sleep = (ms: number) => new Promise<void>((resolve) => clock.after(ms, resolve));
  /** Resolves with `ok` or the code of its error. */
  function call(
    name: string,
    job: JobCall,
    { prepareMs = 0, takesMs = 10, error = undefined as Error | undefined } = {},
  ) {
    const action = async () => {
      started.push(name);
      await sleep(takesMs);
      if (error !== undefined) throw error;
    };
    const done = order.prepared(job, (inOrder) =>
      prepareMs === 0 ? inOrder(action) : sleep(prepareMs).then(() => inOrder(action)),
    );
    return done.then(
      () => 'ok',
      (reason: TrunklineError) => reason.code,
    );
  }
  return { clock, order, started, call };
}

describe('the calls on a job', () => {
  it('keep their order although an earlier one takes longer to prepare, while other ids go ahead', async () => {
    const { clock, started, call } = setUp();
    void call('slow', { id: 'a' }, { prepareMs: 100 });
    void call('quick', { id: 'a' });
    void call('other', { id: 'b' });
    await clock.pass(200);
    expect(started).toEqual(['other', 'slow', 'quick']);
  });

  it('are not overtaken by a later job with a generated id and no key', async () => {
    const { clock, started, call } = setUp();
    void call('first', { id: 'a', ifExists: 'skip' });
    void call('second', { id: 'generated', isIdNew: true });
    await clock.pass(100);
    expect(started).toEqual(['first', 'second']);
  });

  it('are not overtaken by a later job with their key', async () => {
    const { clock, started, call } = setUp();
    void call('first', { id: 'a', key: 'k' });
    void call('second', { id: 'a', key: 'k' });
    void call('third', { id: 'generated', isIdNew: true, key: 'k' });
    await clock.pass(100);
    expect(started).toEqual(['first', 'second', 'third']);
  });

  it.each([
    ['skip', ['0']],
    ['replace', ['49']],
  ] as const)('cost one send for a burst with ifExists %s', async (ifExists, expected) => {
    const { clock, started, call } = setUp();
    const calls = Array.from({ length: 50 }, (_, at) => call(`${at}`, { id: 'a', key: 'k', ifExists }));
    await clock.pass(100);
    expect({ started, outcomes: new Set(await Promise.all(calls)) }).toEqual({
      started: expected,
      outcomes: new Set(['ok']),
    });
  });

  it.each([
    ['MESSAGE_TOO_LARGE', ['ok', 'MESSAGE_TOO_LARGE']],
    ['ENGINE_UNAVAILABLE', ['ENGINE_UNAVAILABLE', 'ENGINE_UNAVAILABLE']],
  ] as const)('report no success for an unsent job when its replacement fails with %s', async (code, expected) => {
    const { clock, started, call } = setUp();
    const job = { id: 'a', ifExists: 'replace' } as const;
    const calls = [call('old', job), call('new', job, { error: new TrunklineError(code, 'no') })];
    await clock.pass(100);
    expect(await Promise.all(calls)).toEqual(expected);
    expect(started.includes('old')).toBe(expected[0] === 'ok');
  });

  it('continue after one that fails while it is prepared', async () => {
    const { clock, order, started, call } = setUp();
    const invalid = order.prepared({ id: 'a', key: 'k' }, () => Promise.reject(new Error('invalid')));
    void call('next', { id: 'a', key: 'k' });
    await expect(invalid).rejects.toThrow('invalid');
    await clock.pass(100);
    expect(started).toEqual(['next']);
  });

  it('wait in limited number and for a limited time', async () => {
    const { clock, order, started, call } = setUp(2);
    const calls = [call('hung', { id: 'a' }, { takesMs: 90_000 }), call('b', { id: 'a' }), call('c', { id: 'a' })];
    await clock.pass(100_000);
    expect(await Promise.all(calls)).toEqual(['ok', 'ENGINE_UNAVAILABLE', 'OVERLOADED']);
    expect(started).toEqual(['hung']);
    await order.idle();
  });
});
