// Takes the manual's screenshots of the console, with a real broker, worker and browser. Run `npm run build` first.
import { setTimeout as sleep } from 'node:timers/promises';
import { Bus, Reject, fixed, json, queue } from '@trunkline/bus';
import { consoleRoutes, startConsoleServer } from '@trunkline/console';
import { EmbeddedBroker } from '@trunkline/engine-embedded';
import { nodeClock, nodeRandom, stderrLogger } from '@trunkline/platform';
import './test-dependencies.mjs';

const { launchBrowser } = await import('../test/console/setup.mjs'); // It needs the packages that were just installed.

const Reports = queue('reports', json(), { tracked: true, result: json(), keepPayloads: true, concurrency: 1 });
const SendEmail = queue('email.send', json(), { retry: { attempts: 3, backoff: fixed(50) } });

async function until(condition) {
  const deadlineMs = Date.now() + 60_000;
  while (!(await condition())) {
    if (Date.now() > deadlineMs) throw new Error(`timed out waiting for ${condition}`);
    await sleep(50);
  }
}

/** Leaves one report in each of six states. */
async function runReports(bus) {
  const render = async ({ month }, { progress, signal }) => {
    if (month === '2026-02') throw new Reject('the ledger of 2026-02 is not closed');
    if (month === '2026-03') throw new Error('the database is unreachable');
    if (month === '2026-04') {
      await progress(60);
      await sleep(600_000, undefined, { signal });
    }
    return { url: `/reports/${month}.pdf` };
  };
  bus.work(Reports, render, { retry: { backoff: fixed(600_000) } });
  const enqueue = (month, options) => bus.enqueue(Reports, { month }, { id: `report-${month}`, ...options });
  for (const month of ['2026-01', '2026-02', '2026-03', '2026-04']) await enqueue(month);
  await until(async () => (await bus.job(Reports, 'report-2026-04').status()).progress === 60);
  await enqueue('2026-05');
  await enqueue('2026-06', { delayMs: 3_600_000 });
}

async function failEmails(bus) {
  const addresses = ['ada.example.com', 'grace@example.org', 'alan@example.org'];
  const failed = new Set();
  bus.onJobFailed(SendEmail, ({ to }) => void failed.add(to));
  bus.work(SendEmail, ({ to }) => {
    throw to.includes('@') ? new Error('SMTP 451 try again later') : new Reject('invalid address');
  });
  for (const to of addresses) await bus.enqueue(SendEmail, { to, subject: 'Your receipt' }, { key: to });
  await until(() => failed.size === addresses.length);
}

/** Saves the page from its top to the end of the last table that contains `lastText`. */
async function capture(page, path, lastText, file) {
  await page.goto(new URL(path, page.url()).href);
  const last = page.getByRole('table').filter({ hasText: lastText }).last();
  await last.waitFor();
  const { y, height } = await last.boundingBox();
  const clip = { x: 0, y: 0, width: page.viewportSize().width, height: y + height + 12 };
  await page.screenshot({ path: `docs/images/${file}`, clip });
}

const broker = await EmbeddedBroker.start({ memory: true });
const engine = broker.engine();
const bus = new Bus({ service: 'shop', engine, clock: nodeClock, random: nodeRandom });
const browser = await launchBrowser();
await bus.start();
const address = { target: broker.bootstrap, host: '127.0.0.1', port: 0 };
const server = await startConsoleServer({ ...address, bus, engine, logger: stderrLogger(), routes: consoleRoutes });
try {
  await Promise.all([runReports(bus), failEmails(bus)]);
  const page = await browser.newPage({ viewport: { width: 1360, height: 1400 }, reducedMotion: 'reduce' });
  await page.goto(server.loginUrl);
  await capture(page, '/dead-letters?group=email.send.workers', 'ada.example.com', 'dead-letters.png');
  await page.goto(new URL('/queues/reports', page.url()).href);
  await page.getByText('1 of 1').waitFor({ timeout: 60_000 }); // The worker has announced its running job.
  await capture(page, '/queues/reports', 'report-2026-01', 'jobs.png');
} finally {
  await browser.close();
  await server.close();
  await bus.drain(0);
  await broker.close();
}
