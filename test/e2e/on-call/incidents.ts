import { fork } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { Reject, Respond, Schedule, Subscribe, Work, call, every, fixed, json, queue, topic } from '@trunkline/nest';
import { PostgresOutbox, handleConnectionErrors, pgTransactions } from '@trunkline/postgres';
import { startPostgres, until } from '@trunkline/test-support';
import pg from 'pg';
import { handler } from '../../integration/health/scene.js';
import { operatorOf } from '../../integration/health/servers.js';
import type { Stage } from './stage.js';

/** It is in every payload, key and error, and must be in no metric. */
export const SECRET = 'XX00SECRET';

export interface Incident {
  readonly name: string;
  /** As `alert subject`. They must fire with a console, whether or not the services are scraped too. */
  readonly alerts: readonly string[];
  /** Those that fire when only the services are scraped. Default: the same. */
  readonly withoutConsole?: readonly string[];
  /** Alerts that are right, but that depend on how long the stage runs or on what is scraped. */
  readonly optional?: readonly string[];
  /** The kinds and subjects that the overview lists. */
  readonly problems: readonly string[];
}

export const INCIDENTS: readonly Incident[] = [
  {
    name: 'a handler always throws',
    alerts: ['HandlerFailing charges.workers', 'DeadLetters charges.workers'],
    problems: ['handler-failing charges.workers'],
  },
  {
    name: 'dead letters from before the first scrape remain open',
    alerts: ['DeadLetters invoices.workers'],
    withoutConsole: [],
    problems: ['new-dead-letters invoices.workers'],
  },
  {
    name: 'a subscriber hangs',
    alerts: ['HandlerStalled refunds.billing'],
    optional: ['FallingBehind refunds.billing'],
    problems: ['handler-stalled refunds.billing'],
  },
  {
    name: 'a job hangs, and others of its key wait',
    alerts: ['JobStalled payouts.workers'],
    optional: ['FallingBehind payouts'],
    problems: ['handler-stalled payouts.workers'],
  },
  {
    name: "a schedule's run hangs",
    alerts: ['JobStalled billing.settle.schedule.workers'],
    optional: ['HandlerDown billing.settle.schedule.workers', 'ServiceDown billing'],
    problems: ['handler-stalled billing.settle.schedule.workers'],
  },
  {
    name: 'a backlog and a lag keep growing',
    alerts: ['FallingBehind thumbnails', 'FallingBehind clicks.search'],
    problems: ['old-waiting-job thumbnails', 'subscriber-behind clicks.search'],
  },
  {
    name: 'all instances of a service are gone',
    alerts: ['NoWorkers exports', 'NoSubscribers visits.archive', 'NoWorkers archive.compact.schedule'],
    withoutConsole: ['FallingBehind exports'],
    optional: ['ServiceSilent archive'],
    problems: [
      'queue-without-workers exports',
      'group-without-members visits.archive',
      'queue-without-workers archive.compact.schedule',
    ],
  },
  {
    name: "a call's responder is gone",
    alerts: ['NoResponders lookup'],
    withoutConsole: ['CallFailing lookup'],
    problems: ['call-without-responders lookup'],
  },
  {
    name: 'a responder always throws',
    alerts: ['HandlerFailing tax.responders'],
    problems: ['handler-failing tax.responders'],
  },
  { name: 'the outbox is stuck', alerts: ['OutboxStalled shop'], problems: ['outbox-stalled shop'] },
  {
    name: 'a subscriber is behind, and retention has not yet deleted its events',
    alerts: ['FallingBehind audit.ledger'],
    problems: ['subscriber-behind audit.ledger'],
  },
];

const text = json<string>();
const [Charges, Invoices, Payouts] = [queue('charges', text), queue('invoices', text), queue('payouts', text)];
const [Thumbnails, Exports] = [queue('thumbnails', text), queue('exports', text)];
const [Refunds, Clicks, Visits] = [topic('refunds', text), topic('clicks', text), topic('visits', text)];
const Audit = topic('audit', text, { partitions: 1 });
const [Tax, Lookup] = [call('tax', { request: text, reply: text }), call('lookup', { request: text, reply: text })];

export const DECLARED = [Exports];

function fail(): never {
  throw new Error(`unknown account ${SECRET}`);
}

const slowly = () => sleep(2_000);

/** Starts all incidents but the outage. Resolves with a function that lets retention delete unread events. */
export async function stageIncidents(stage: Stage): Promise<() => Promise<void>> {
  const { shop } = stage;
  await leaveDeadLetters(stage);
  await killService(stage);
  const billing = () => [
    handler(Work(Charges, { retry: { attempts: 2, backoff: fixed(100) } }), fail),
    handler(Work(Invoices)),
    handler(Subscribe(Refunds), () => stage.never),
    handler(Work(Payouts), () => stage.never),
    // It counts as a stall for only five minutes, which a slow set-up must not use up.
    handler(Schedule('settle', every(5_000)), () => stage.isMonitored && stage.never),
    handler(Respond(Tax), fail),
  ];
  await Promise.all([stage.start('billing', billing()), stage.start('billing', billing())]);
  const single = { concurrency: 1 };
  await stage.start('search', [handler(Work(Thumbnails, single), slowly), handler(Subscribe(Clicks, single), slowly)]);
  const startLedger = () => stage.start('ledger', [handler(Subscribe(Audit, single), slowly)]);
  const ledger = await startLedger();
  await blockOutbox(stage);
  const key = { key: SECRET };
  for (let count = 0; count < 3; count++)
    await Promise.all([shop.publish(Refunds, SECRET, key), shop.enqueue(Payouts, SECRET, key)]);
  await Promise.all(Array.from({ length: 500 }, () => shop.publish(Audit, SECRET)));
  const everySecond = [
    ...[Charges, Exports].map((each) => () => shop.enqueue(each, SECRET)),
    ...[Visits, Audit].map((each) => () => shop.publish(each, SECRET)),
    ...[Tax, Lookup].map((each) => () => shop.request(each, SECRET)),
  ];
  for (const send of everySecond) stage.repeat(1_000, send);
  stage.repeat(500, () => Promise.all([shop.enqueue(Thumbnails, SECRET), shop.publish(Clicks, SECRET)]));
  return async () => {
    await ledger.stop();
    await deleteEvents(stage, Audit.name, 700);
    await startLedger();
  };
}

async function leaveDeadLetters(stage: Stage): Promise<void> {
  const broken = await stage.start('billing', [handler(Work(Invoices), () => Promise.reject(new Reject(SECRET)))]);
  await Promise.all([1, 2, 3].map(() => stage.shop.enqueue(Invoices, SECRET)));
  await until('the dead letters', () => broken.bus.health().lanes[0]!.deadLettered === 3, 60_000);
  await broken.stop();
}

async function killService(stage: Stage): Promise<void> {
  const child = fork('test/e2e/on-call/killed-service.mjs', [stage.address], { execArgv: [], env: {} });
  stage.defer(() => child.kill('SIGKILL'));
  await once(child, 'message', { signal: AbortSignal.timeout(60_000) });
  await stage.shop.publish(Visits, SECRET);
  // This makes sure that the group has stored its position.
  const group = stage.shop.group(Visits, 'archive');
  await group.drain({ timeoutMs: 60_000 });
  await group.resume();
  child.kill('SIGKILL');
}

/** Another session holds the relay's lock, and sends nothing. */
async function blockOutbox(stage: Stage): Promise<void> {
  const postgres = await startPostgres();
  const pool = new pg.Pool({ connectionString: postgres.url });
  handleConnectionErrors(pool);
  const outbox = new PostgresOutbox({ bus: stage.shop, transaction: pgTransactions(pool) });
  const session = await pool.connect();
  stage.defer(async () => {
    session.release(true);
    await outbox.close().finally(() => pool.end().finally(() => postgres.close()));
  });
  await pool.query(outbox.definition);
  await session.query(`SELECT pg_advisory_lock(1953656427, hashtext('trunkline_outbox'))`);
  outbox.start();
  await outbox.publish(pool, Visits, SECRET);
}

async function deleteEvents({ engine, server, defer }: Stage, name: string, before: number): Promise<void> {
  if (engine === 'redis') return void server.cli('xtrim', `tl:{${name}/0}:log`, 'minid', String(before + 1));
  const { admin } = await operatorOf(server, defer);
  (await admin.topics.deleteRecords([{ topic: name, partition: 0, before }])).check();
}
