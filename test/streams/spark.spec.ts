import { readFileSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from '@jest/globals';
import { killLeader } from './fixture/faults.js';
import { type JobFixture, describeEngine } from './fixture/job-fixture.js';
import { ORDERS, Orders, formatOrder } from './fixture/orders.js';

/** The packages that `spark-submit` would open. */
const OPENED_PACKAGES = ['java.lang', 'java.lang.invoke', 'java.net', 'java.nio', 'java.util', 'sun.nio.ch'];

describeEngine('Spark Structured Streaming', 'spark', (test) => {
  test('skips aborted input and resumes an interrupted batch from its checkpoint', async (fixture) => {
    const { topics, directory } = fixture;
    await topics.create([ORDERS, 'totals']);
    const first = startJob(fixture);
    const orders = await Orders.open(fixture.client);
    const processed = () =>
      fixture.until('both queries have processed all orders', async () => {
        const totals = new Map((await topics.read('totals')).map(({ key, value }) => [key, value]));
        const counted = [...totals.values()].reduce((sum, value) => sum + Number.parseInt(value, 10), 0);
        const archive = readArchive(directory);
        return Math.min(counted, archive.length) >= orders.committed.length && { totals, archive };
      });
    await orders.write();
    await processed();

    if (fixture.isCluster) {
      await killLeader(fixture, { process: first, output: 'totals', feed: () => orders.write() }, ORDERS);
      await processed();
    }

    await fixture.until('the job is paused in a batch', async () => {
      first.resume();
      await orders.write();
      first.pause();
      return lastBatch(directory, 'offsets') > lastBatch(directory, 'commits');
    });
    await first.kill();
    startJob(fixture);
    await orders.write();

    const { totals, archive } = await processed();
    expect(archive.toSorted()).toEqual(orders.committed.map(formatOrder).toSorted());
    const withoutId = (value: string) => value.slice(value.indexOf(',') + 1);
    expect(totals).toEqual(new Map(orders.runningTotals().map(({ key, value }) => [key, withoutId(value)])));
  });
});

function startJob(fixture: JobFixture) {
  const settings = {
    'spark.master': 'local[2]',
    'spark.driver.host': '127.0.0.1',
    'spark.driver.bindAddress': '127.0.0.1',
    'spark.ui.enabled': false,
    'spark.log.level': 'WARN',
    'spark.sql.shuffle.partitions': 2,
    'spark.sql.streaming.pollingDelay': '100ms',
  };
  return fixture.start({
    mainClass: 'CustomerTotals',
    args: [fixture.brokers.bootstrap, fixture.directory],
    heapMb: 768,
    javaArguments: [
      ...OPENED_PACKAGES.map((name) => `--add-opens=java.base/${name}=ALL-UNNAMED`),
      ...Object.entries(settings).map(([key, value]) => `-D${key}=${value}`),
    ],
  });
}

/** The last batch of the aggregation that was planned (`offsets`) or completed (`commits`). */
function lastBatch(directory: string, log: 'offsets' | 'commits'): number {
  const names = readdirSync(join(directory, 'checkpoints', 'totals', log));
  return Math.max(-1, ...names.filter((name) => /^\d+$/.test(name)).map(Number));
}

/** Reads the files that the sink's log lists, as Spark does. Other files are left over from interrupted batches. */
function readArchive(directory: string): string[] {
  const log = join(directory, 'archive', '_spark_metadata');
  const lines = (path: string | URL) => readFileSync(path, 'utf8').split('\n').filter(Boolean);
  const files = readdirSync(log)
    .filter((name) => /^\d+(\.compact)?$/.test(name))
    .flatMap((name) => lines(join(log, name)).slice(1)) // The first line is the format version.
    .map((entry) => (JSON.parse(entry) as { path: string }).path);
  return [...new Set(files)].flatMap((file) => lines(new URL(file)));
}
