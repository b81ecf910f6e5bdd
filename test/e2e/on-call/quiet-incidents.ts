// The incidents in which work waits while every handler is `up`.
import { OnJobFailed, Reject, SlowDown, Subscribe, Work, json, limit, queue, text, topic } from '@trunkline/nest';
import { until } from '@trunkline/test-support';
import { handler } from '../../integration/health/scene.js';
import { type Incident, SECRET } from './incidents.js';
import type { Stage } from './stage.js';

const WAIT_MS = 60_000;

export const QUIET_INCIDENTS: readonly Incident[] = [
  {
    name: "a limit is far too low for a tenant's jobs",
    alerts: ['FallingBehind contacts'],
    problems: ['old-waiting-job contacts'],
  },
  {
    name: 'a provider refuses one customer of two',
    alerts: ['FallingBehind deals'],
    problems: ['old-waiting-job deals'],
  },
  {
    name: 'a provider refuses every request of a subscriber without a named limit',
    alerts: ['FallingBehind leads.crm'],
    problems: ['subscriber-behind leads.crm'],
  },
  {
    name: "a queue's failure hook and its subscriber have stopped",
    alerts: ['NoSubscribers scans.failures.auditor', 'NoSubscribers scans.archivist'],
    withoutConsole: [],
    optional: ['DeadLetters scans.workers'],
    problems: ['group-without-members scans.failures.auditor', 'group-without-members scans.archivist'],
  },
  {
    name: 'a table has an invalid value',
    alerts: ['Problem prices'],
    withoutConsole: [],
    problems: ['invalid-table-key prices'],
  },
];

const value = json<string>();
const [Contacts, Deals, Scans] = [queue('contacts', value), queue('deals', value), queue('scans', value)];
const Leads = topic('leads', value);

function refuse(): never {
  throw new SlowDown(7_000);
}

export async function stageQuietIncidents(stage: Stage): Promise<void> {
  const { shop } = stage;
  const perCustomer = limit('deals', { perMs: 1_000, runs: 10 });
  const { bus: crm } = await stage.start('crm', [
    handler(Work(Contacts, { rate: { limit: limit('contacts', { perMs: 60_000, runs: 2 }) } })),
    handler(Work(Deals, { rate: { limit: perCustomer, by: ({ tenant = '' }) => tenant } }), (payload: string) =>
      payload === 'blocked' ? refuse() : undefined,
    ),
    handler(Subscribe(Leads), refuse),
    handler(Work(Scans), () => Promise.reject(new Reject(SECRET))),
  ]);
  await stopReaders(stage);

  await shop.publish(topic('prices', text(), { compact: true }), `{${SECRET}`, { key: SECRET });
  await crm.table(topic('prices', json<number>(), { compact: true })).ready();

  stage.repeat(1_000, () =>
    Promise.all([
      shop.enqueue(Contacts, SECRET, { tenant: SECRET }),
      shop.enqueue(Deals, 'blocked', { tenant: `${SECRET}-blocked` }),
      shop.enqueue(Deals, SECRET, { tenant: SECRET }),
      shop.publish(Leads, SECRET),
    ]),
  );
}

/** Both readers handle one job first, so that their groups have a position. */
async function stopReaders(stage: Stage): Promise<void> {
  const readers = [
    await stage.start('auditor', [handler(OnJobFailed(Scans))]),
    await stage.start('archivist', [handler(Subscribe(topic('scans', value)))]),
  ];
  await stage.shop.enqueue(Scans, SECRET);
  await until(
    'both have read the job',
    () => readers.every(({ bus }) => bus.health().lanes[0]!.handled === 1),
    WAIT_MS,
  );
  await Promise.all(readers.map((each) => each.stop()));
  await stage.shop.enqueue(Scans, SECRET);
}
