// The time from opening the console's login link until its first page is usable, with 1,000 topics against 10. Each run
// starts a new `trunkline console` and uses a browser context with an empty cache. The page is usable once it lists the
// topics and every health check has finished.
import { CreateTopics } from '@trunkline/kafka-protocol';
import { startProcess } from '../../../libs/test-support/dist/process-fixture.js';
import { request } from '../lib/kafka-wire.mjs';
import { median, nowMs } from '../lib/measure.mjs';
import { startBroker } from '../lib/servers.mjs';

const TOPIC_COUNTS = [1_000, 10];
const PARTITIONS = 3;
const TOPICS_PER_REQUEST = 100;
const BUDGET_MS = 1_000;

export async function consoleOverviewSuite(report, runs) {
  const { launchBrowser } = await import('../../console/setup.mjs');
  const browser = await launchBrowser();
  const brokers = [];
  try {
    for (const count of TOPIC_COUNTS) {
      brokers.push(await startBroker('os'));
      await createTopics(brokers.at(-1).port, count);
    }
    const times = TOPIC_COUNTS.map(() => []);
    // The first page of a new browser also pays for the browser's own start.
    await timeFirstPage(browser, brokers[1].port, TOPIC_COUNTS[1]);
    for (let run = 0; run < runs; run++)
      for (const [index, count] of TOPIC_COUNTS.entries())
        times[index].push(await timeFirstPage(browser, brokers[index].port, count));
    const [ours, withFew] = times.map(median);
    const row = { name: "console's first page with 1,000 topics", unit: 'ms', ours };
    report.add({ ...row, yardstickName: 'with 10 topics', yardstick: withFew, goal: { atMost: 2 } });
    report.add({ ...row, mode: 'budget', yardstickName: 'budget', yardstick: BUDGET_MS, goal: { atMost: 1 } });
  } finally {
    await browser.close();
    for (const broker of brokers) await broker.stop();
  }
}

async function createTopics(port, count) {
  for (let from = 0; from < count; from += TOPICS_PER_REQUEST) {
    const topics = Array.from({ length: Math.min(TOPICS_PER_REQUEST, count - from) }, (_, index) => {
      return {
        name: `topic-${from + index}`,
        numPartitions: PARTITIONS,
        replicationFactor: 1,
        assignments: [],
        configs: [],
      };
    });
    const { topics: created } = await request(port, CreateTopics, 5, { topics, timeoutMs: 120_000 });
    const failed = created.find(({ errorCode }) => errorCode !== 0);
    if (failed !== undefined) throw new Error(`cannot create ${failed.name}: error ${failed.errorCode}`);
  }
}

async function timeFirstPage(browser, port, count) {
  const args = ['console', '--brokers', `127.0.0.1:${port}`, '--port', '0'];
  const server = await startProcess('apps/cli/bin/trunkline.js', args);
  const context = await browser.newContext();
  try {
    const page = await context.newPage();
    const startedMs = nowMs();
    await page.goto(/http:\/\/\S+/.exec(server.lines.join('\n'))[0], { waitUntil: 'commit' });
    await page.waitForFunction(isUsable, count.toLocaleString('en-US'));
    return nowMs() - startedMs;
  } finally {
    await context.close();
    await server.kill();
  }
}

/** Runs in the page, on every frame. */
function isUsable(count) {
  const card = globalThis.document.querySelector('table[aria-label="Topics"]')?.closest('section');
  const isListed = card?.querySelector('header .badge').textContent === count;
  return isListed && globalThis.document.querySelector('.overview-status[aria-busy="false"]') !== null;
}
