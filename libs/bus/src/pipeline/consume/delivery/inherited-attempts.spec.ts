import { expect, it } from '@jest/globals';
import { MemoryEngine } from '@trunkline/engine-memory';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { until } from '@trunkline/test-support';
import type { DeadLetter } from '../../../operations/dead-letters/dead-letter.js';
import { Bus } from '../../../bus.js';
import { text } from '../../../core/contracts/codec.js';
import { queue } from '../../../core/contracts/contract.js';
import { fixed } from '../../../core/options/retry.js';

const FIRST_MS = 1_700_000_000_000;
const Jobs = queue('jobs', text(), { partitions: 1, retry: { attempts: 3, backoff: fixed(1) } });

/** Delivers messages that have already failed `count` times in another process. */
class ResumingEngine extends MemoryEngine {
  constructor(readonly count: number) {
    super({ jobStore: false });
  }

  override subscribe(...[options, deliver]: Parameters<MemoryEngine['subscribe']>) {
    if (options.mode.kind !== 'group') return super.subscribe(options, deliver);
    const failures = { count: this.count, firstMs: FIRST_MS };
    return super.subscribe(options, (delivery) => deliver({ ...delivery, attempt: this.count + 1, failures }));
  }
}

/** Runs a failing handler, and returns the attempts that it saw and the resulting dead letter. */
async function failAfter(count: number): Promise<{ attempts: readonly number[]; letter: DeadLetter | undefined }> {
  const bus = new Bus({ service: 'mail', engine: new ResumingEngine(count), clock: nodeClock, random: nodeRandom });
  const attempts: number[] = [];
  const worker = bus.work(Jobs, (_, { attempt }) => {
    attempts.push(attempt);
    throw new Error('no such address');
  });
  try {
    await bus.start();
    await bus.enqueue(Jobs, 'a');
    await until('the job is dead-lettered', () => worker.health().deadLettered === 1);
    for await (const letter of bus.deadLetters('jobs.workers').list()) return { attempts, letter };
    return { attempts, letter: undefined };
  } finally {
    await bus.close();
  }
}

it('counts the attempts of a previous process', async () => {
  const { attempts, letter } = await failAfter(2);
  expect(attempts).toEqual([3]);
  expect(letter).toMatchObject({ attempts: 3, firstFailedMs: FIRST_MS });
});

it('dead-letters a job without running it if a previous process used all its attempts', async () => {
  const { attempts, letter } = await failAfter(3);
  expect(attempts).toEqual([]);
  expect(letter).toMatchObject({ attempts: 3, error: { code: 'HANDLER_FAILED' } });
});
