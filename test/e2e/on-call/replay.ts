// Scrapes real services and a console before and after one round of work, and lets promtool repeat that round for an
// hour. A name that starts with `ok` must raise no alert.
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import {
  type Bus,
  type Message,
  RetryLater,
  Schedule,
  SlowTenant,
  Subscribe,
  Work,
  every,
  json,
  queue,
  topic,
} from '@trunkline/nest';
import { until } from '@trunkline/test-support';
import { handler } from '../../integration/health/scene.js';
import { type Values, testRules, withLabel } from './promtool.js';
import { type Engine, Stage } from './stage.js';

const WAIT_MS = 120_000;
/** The console shares the result of its checks for 20 s. */
const NEXT_CHECK_MS = 21_000;
const ROUNDS_PER_MINUTE = 2;
const TOO_LARGE = 'x'.repeat(1_200_000);

const text = json<string>();
const [Orders, Receipts] = [topic('orders', text), topic('receipts', text)];
const [Codes, Reminders, Webhooks] = [queue('codes', text), queue('reminders', text), queue('webhooks', text)];
const [Slowed, Paused] = [queue('slowed', text, { tracked: true }), queue('paused', text, { tracked: true })];
const Polling = queue('ok-polling', text);
const Limited = queue('ok-limited', text, { maxWaiting: 9, tracked: true });
const Cancelled = queue('ok-cancelled', text, { tracked: true });

const PAGES = ['SendsRejected orders', 'JobsExpiring codes'];
const EARLY = [...PAGES, 'ServiceSilent receiver'];
const LATE = [
  'SomeSendsRejected receipts',
  'JobsExpired reminders',
  'PostponedBacklog webhooks',
  'PostponedBacklog slowed',
  'PostponedBacklog paused',
  'Problem transfers.ledger',
  'FallingBehind transfers.ledger',
  'ScheduleOverdue mail.digest.schedule',
];

async function times(count: number, send: () => Promise<unknown>): Promise<void> {
  for (let sent = 0; sent < count; sent++) await send();
}

function failing(code: string, sending: Promise<unknown>): Promise<void> {
  return sending.then(
    () => Promise.reject(new Error(`the send did not fail with ${code}`)),
    (error) => (error.code === code ? undefined : Promise.reject(error)),
  );
}

function poll(payload: string, { attempt }: Message): void {
  if (payload === 'forever' || attempt < 4) throw new RetryLater(payload === 'forever' ? 1_000 : 10);
}

async function runRound(shop: Bus, worker: Bus, round: number): Promise<void> {
  const healthOf = ({ name }: { name: string }) => worker.health().lanes.find(({ channel }) => channel === name)!;
  await times(3, () => failing('MESSAGE_TOO_LARGE', shop.publish(Orders, TOO_LARGE)));
  await failing('MESSAGE_TOO_LARGE', shop.publish(Receipts, TOO_LARGE));
  await times(2, () => shop.publish(Receipts, ''));

  await times(9, () => shop.enqueue(Limited, ''));
  await failing('QUEUE_FULL', shop.enqueue(Limited, ''));
  await shop.jobs(Limited).purge();

  // The second job is a duplicate.
  await times(2, () => shop.enqueue(Cancelled, '', { id: `job-${round}` }));
  await until('the job runs', () => healthOf(Cancelled).inFlight === 1, WAIT_MS);
  await shop.job(Cancelled, `job-${round}`).cancel();

  await Promise.all([Slowed, Paused].map((each) => shop.enqueue(each, '', { tenant: 'acme' })));

  const expired = { expiresAt: new Date(Date.now() - 1_000) };
  await times(3, () => shop.enqueue(Codes, '', expired));
  await shop.enqueue(Reminders, '', expired);
  await times(9, () => shop.enqueue(Reminders, ''));
  await times(5, () => Promise.all([shop.enqueue(Webhooks, 'forever'), shop.enqueue(Polling, 'briefly')]));
  const counts = () =>
    [Cancelled, Codes, Reminders, Polling].map((each) => healthOf(each).expired + healthOf(each).handled);
  await until('the jobs end', () => String(counts()) === String([1, 3, 10, 5].map((count) => count * round)), WAIT_MS);
}

/** The new instance does not announce its schedules, so the console counts it as a worker of both. */
async function dropSchedule(stage: Stage): Promise<void> {
  let runs = 0;
  const schedule = (name: string) => handler(Schedule(name, every(5_000)), () => runs++);
  const old = await stage.start('mail', [schedule('digest'), schedule('ok-kept')]);
  await until('a run', () => runs > 0, WAIT_MS);
  await old.stop();
  await stage.start('mail', [schedule('ok-kept')], { announcements: false });
}

/** Starts a deploy that adds a kind and never replaces its old instance. Resolves with a check that the instance is down. */
async function deployKind(stage: Stage): Promise<() => boolean> {
  const Transfers = topic('transfers', text, { partitions: 2 });
  const [Paid, Refunded] = [Transfers.eventKind('paid', text), Transfers.eventKind('refunded', text)];
  const old = await stage.start('ledger', [handler(Subscribe(Paid))]);
  const next = await stage.start('ledger', [handler(Subscribe(Paid)), handler(Subscribe(Refunded))]);
  const healthOf = ({ bus }: typeof old) => bus.health().lanes[0]!;
  await until('each has a partition', () => [old, next].every((each) => healthOf(each).assigned.length === 1), WAIT_MS);
  for (let key = 0; key < 20; key++) await next.bus.publish(Refunded, '', { key: String(key) });
  return () => healthOf(old).state === 'failed';
}

async function killSender(stage: Stage): Promise<void> {
  const child = fork('test/e2e/on-call/killed-sender.mjs', [stage.address], { execArgv: [], env: {} });
  stage.defer(() => child.kill('SIGKILL'));
  const isAnnounced = async () => (await stage.api('map')).includes('service:receiver');
  await until('the console knows the sender', isAnnounced, WAIT_MS);
  child.kill('SIGKILL');
  const isSilent = async () => (await stage.overview()).problems.some(({ kind }) => kind === 'service-silent');
  await until('the sender is silent', isSilent, WAIT_MS);
}

/** Repeats the scrape until the console has run all its checks, which a busy machine can prevent. */
async function scrape(stage: Stage): Promise<Map<string, number>> {
  const texts = await stage.scrape();
  if (!texts[0]!.includes('trunkline_console_up 1')) return await sleep(NEXT_CHECK_MS).then(() => scrape(stage));
  return new Map(
    texts.flatMap((each, target) =>
      Array.from(
        each.matchAll(/^(?!\w+_duration_seconds)(\w.*) (\S+)$/gm),
        ([, series, value]) => [withLabel(series!, 'instance', String(target)), Number(value)] as const,
      ),
    ),
  );
}

/** Counters and backlogs rise in every round as in the recorded one. A job that has waited through it keeps waiting. */
function continued(series: string, before: number, after: number): Values {
  if (/^\w+_(total|backlog_jobs)\{/.test(series) && after > before)
    return (at) => after + (after - before) * ROUNDS_PER_MINUTE * at;
  if (series.includes('_oldest_waiting_seconds') && after * 1_000 > NEXT_CHECK_MS) return (at) => after + 60 * at;
  // The console reports a silent service for ten minutes.
  return (at) => (series.includes('service-silent') && at >= 9 ? undefined : after);
}

/** Resolves with promtool's report. */
export async function replay(engine: Engine): Promise<string> {
  const stage = new Stage(engine);
  try {
    await stage.open([]);
    const { bus: worker } = await stage.start('worker', [
      handler(Work(Codes)),
      handler(Work(Reminders)),
      handler(Work(Webhooks), poll),
      handler(Work(Polling), poll),
      handler(Work(Slowed), () => Promise.reject(new SlowTenant(3_600_000))),
      handler(Work(Paused)),
      handler(Work(Cancelled), (_: string, { signal }: Message) => once(signal, 'abort')),
    ]);
    await times(20, () => stage.shop.enqueue(Polling, 'forever'));
    await stage.shop.tenant(Paused, 'acme').pause();
    const isDeployStuck = await deployKind(stage);
    await stage.startConsole();
    await dropSchedule(stage);
    await runRound(stage.shop, worker, 1);
    await killSender(stage);
    await until('the old instance is down', isDeployStuck, WAIT_MS);
    const before = await scrape(stage);
    await runRound(stage.shop, worker, 2);
    await sleep(NEXT_CHECK_MS);
    const after = await scrape(stage);
    const series = Object.fromEntries(
      Array.from(after, ([name, value]) => [name, continued(name, before.get(name) ?? value, value)]),
    );
    return await testRules({ series, fired: { 9: EARLY, 70: [...EARLY, ...LATE] } });
  } finally {
    await stage.close();
  }
}
