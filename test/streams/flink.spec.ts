import { existsSync, readdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { expect } from '@jest/globals';
import { isVisible, killTransactionCoordinator } from './fixture/faults.js';
import { type JobFixture, describeEngine } from './fixture/job-fixture.js';
import { ORDERS, Orders } from './fixture/orders.js';
import { valuesByKey } from './fixture/topics.js';

/** See jobs/flink/InjectedFaults.java. */
const HALT_EXIT_CODE = 42;

describeEngine('Flink', 'flink', (test) => {
  // INCREMENTING finds leftover transactions by probing ids, and POOLING with ListTransactions.
  for (const naming of ['INCREMENTING', 'POOLING']) {
    test(`writes exactly once through a task failure and a new process, with ${naming} ids`, async (fixture) => {
      const { topics, directory } = fixture;
      await topics.create([ORDERS, 'totals']);
      const first = startJob(fixture, { naming });
      const orders = await Orders.open(fixture.client);
      const processed = () => fixture.committedOutput('totals', orders.committed.length);
      await orders.write();
      await processed();

      writeFileSync(join(directory, 'fail'), '');
      await orders.write();
      const committed = await processed();
      expect(existsSync(join(directory, 'fail'))).toBe(false);
      expect((await topics.read('totals', 'read_uncommitted')).length).toBeGreaterThan(committed.length);

      if (fixture.isCluster) {
        await killTransactionCoordinator(fixture, { process: first, output: 'totals', feed: () => orders.write() });
        await processed();
      }

      first.expectExit();
      writeFileSync(join(directory, 'halt'), '');
      await orders.write();
      expect(await fixture.until('the job halts', () => first.exitCode ?? false)).toBe(HALT_EXIT_CODE);
      const inherited = await topics.openTransactions('totals');
      startJob(fixture, { naming, 'execution.state-recovery.path': latestCheckpoint(directory) });
      await orders.write();

      expect(valuesByKey(await processed())).toEqual(valuesByKey(orders.runningTotals()));
      // The new process committed the checkpoint's transaction. It aborted any that began after the checkpoint.
      const outcomes = await Promise.all(inherited.map((open) => isVisible(fixture, open, 'read_committed')));
      expect(outcomes).toContain(true);
    });
  }
});

function startJob(fixture: JobFixture, overrides: Record<string, string>) {
  const settings = {
    bootstrap: fixture.brokers.bootstrap,
    faults: fixture.directory,
    'parallelism.default': '2',
    'execution.checkpointing.dir': pathToFileURL(join(fixture.directory, 'checkpoints')).href,
    'execution.checkpointing.externalized-checkpoint-retention': 'RETAIN_ON_CANCELLATION',
    'restart-strategy.type': 'fixed-delay',
    'restart-strategy.fixed-delay.attempts': '10',
    'restart-strategy.fixed-delay.delay': '200 ms',
    'jobmanager.bind-host': '127.0.0.1',
    'rest.bind-address': '127.0.0.1',
    ...overrides,
  };
  const args = Object.entries(settings).flatMap(([key, value]) => [`--${key}`, value]);
  return fixture.start({ mainClass: 'RunningTotals', args, heapMb: 512 });
}

/** A checkpoint is complete once its `_metadata` file exists. */
function latestCheckpoint(directory: string): string {
  const root = join(directory, 'checkpoints');
  const complete = readdirSync(root, { recursive: true, encoding: 'utf8' })
    .filter((path) => path.endsWith('_metadata'))
    .toSorted((left, right) => left.localeCompare(right, 'en', { numeric: true }));
  return pathToFileURL(join(root, dirname(complete.at(-1)!))).href;
}
