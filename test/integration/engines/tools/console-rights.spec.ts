// The table "Rights" of docs/reference/console.md.
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { type Bus, Reject, call, every, json, queue, topic } from '@trunkline/bus';
import type { Admin } from '@trunkline/kafka-client';
import { EmbeddedBroker } from '@trunkline/engine-embedded';
import { kafka } from '@trunkline/engine-kafka';
import { until } from '@trunkline/test-support';
import type { Overview } from '../../../../libs/console/src/overview/api-types.js';
import type { QueueList } from '../../../../libs/console/src/queues/api-types.js';
import { type TestConsole, startBus, startTestConsole } from '../../../../libs/console/test/console-client.js';
import { WAIT_MS, eventually } from '../../../../libs/console/test/overview-scenario.js';

const HOUR_MS = 3_600_000;
const FAILED = ['failed', 'corrected', 'removed'];
const Orders = topic('orders', json<string>());
const Refunds = topic('refunds', json<string>());
const Mail = queue('mail', json<string>(), { priorities: true });
const Reports = queue('reports', json<string>(), { tracked: true });
const Price = call('price', { request: json<string>(), reply: json<number>() });

let broker: EmbeddedBroker;
let app: Bus;
let admin: Admin;
let api: TestConsole;

const connect = (username: string, jobStore = true) =>
  kafka({
    brokers: [broker.bootstrap],
    partitions: 1,
    jobStore,
    sasl: { mechanism: 'PLAIN', username, password: 'secret' },
  });

type Right = `${'read' | 'write' | 'create' | 'describe'} ${'topic' | 'group' | 'cluster'} ${string}`;

type Action = [name: string, path: string, body: object, rights: Right[]];

const READ_RIGHTS: Right[] = ['read topic *', 'describe group *', 'describe cluster kafka-cluster'];

function aclOf(right: Right, user: string) {
  const [operation, resourceType, resourceName] = right.split(' ') as ['read', 'topic', string];
  const subject = { principal: `User:${user}`, host: '*', permission: 'allow', patternType: 'literal' } as const;
  return { ...subject, operation, resourceType, resourceName };
}

/** The broker enforces a change of the ACLs a moment after the controller has stored it. */
async function enforced(acls: ReturnType<typeof aclOf>[], count: number) {
  for (const acl of acls)
    await until('the ACL is enforced', async () => (await admin.acls.describe(acl)).length === count, WAIT_MS);
}

async function grant(rights: Right[], user = 'console') {
  const acls = rights.map((right) => aclOf(right, user));
  (await admin.acls.create(acls)).check();
  await enforced(acls, 1);
}

async function revoke(rights: Right[], user = 'console') {
  const acls = rights.map((right) => aclOf(right, user));
  await admin.acls.delete(acls);
  await enforced(acls, 0);
}

const consoles: TestConsole[] = [];

/** Starts a console that may read everything, and waits until it shows the app. Each user has its own rights. */
async function startConsole(user: string) {
  await grant(READ_RIGHTS, user);
  const started = await startTestConsole({ engine: connect(user) });
  consoles.push(started);
  await eventually<object[]>(started, '/messages/contracts', (contracts) => expect(contracts).toHaveLength(5));
  await eventually<QueueList>(started, '/queues', ({ queues, schedules }) =>
    expect([...queues, ...schedules].map(({ workers }) => workers)).toEqual([1, 1, 1]),
  );
  return started;
}

const send = (contract: string, options = {}) =>
  ['/messages/send', { contract, payload: '"valid"', ...options }] as const;
const firstLetter = (group: string) => ({ group, fromOffset: 0, untilOffset: 1, newestAtMs: Date.now() + HOUR_MS });
const write = (...topics: string[]) => topics.map((name): Right => `write topic ${name}`);

/** What an action changes if it takes effect in part: the messages that handlers get, and the states of jobs. */
async function effects() {
  const ranges = await Promise.all(
    ['orders', 'reports'].map((name) => api.engine.capabilities.admin.offsetRanges(name, {})),
  );
  const jobs = await Promise.all(['early', 'unwanted', ...FAILED].map((id) => app.job(Reports, id).status()));
  return [ranges, jobs.map((job) => job?.state)];
}

describe.each([true, false])('with jobStore: %s', (jobStore) => {
  /** The rights in the job store, and on the log-based store. */
  const either = (stored: Right[], onLog: Right[]) => (jobStore ? stored : onLog);
  const changeRights = either(write('reports'), write('reports', 'reports.tl-jobs'));
  const repairRights = [...changeRights, ...write('reports.workers.redriven')];
  const workerRights: Right[] = ['read group reports.workers'];
  const storeActions: Action[] = [
    ['a pause of an idle tenant', '/queues/reports/tenant/pause', { tenant: 'idle' }, workerRights],
    ['an edit of a stored schedule', '/queues/reports/schedule/edit', { id: 'yearly', payload: '"new"' }, changeRights],
    ['a run of a stored schedule', '/queues/reports/schedule/run', { id: 'yearly' }, changeRights],
  ];

  beforeAll(async () => {
    const users = ['shop', 'console', 'reader', 'restricted'].map((name) => `user_${name}="secret"`).join(' ');
    const set = {
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'super.users': 'User:shop',
      'sasl.enabled.mechanisms': 'PLAIN',
      'listener.name.sasl_plaintext.plain.sasl.jaas.config': `org.apache.kafka.common.security.plain.PlainLoginModule required ${users};`,
    };
    broker = await EmbeddedBroker.start({ memory: true, listeners: 'SASL_PLAINTEXT://127.0.0.1:0', set });
    const engine = connect('shop', jobStore);
    app = await startBus(engine, { service: 'shop', announcements: { intervalMs: 500 } });
    admin = engine.native().admin();
    const handle = (payload: string) => (payload === 'invalid' ? Promise.reject(new Reject('no')) : undefined);
    const handlers = [
      ...[Orders, Refunds].map((each) => app.subscribe(each, handle, { from: 'earliest' })),
      app.work(Reports, handle),
    ];
    app.work(Mail, handle);
    app.respond(Price, () => 1);
    app.schedule('nightly', every(24 * HOUR_MS), () => {});
    await Promise.all([
      ...[1, 2].map(() => app.publish(Orders, 'invalid')),
      app.publish(Refunds, 'invalid'),
      ...FAILED.map((id) => app.enqueue(Reports, 'invalid', { id })),
      ...['early', 'unwanted'].map((id) => app.enqueue(Reports, 'valid', { id, delayMs: HOUR_MS })),
    ]);
    (await admin.groups.alterOffsets('idle', [{ topic: 'orders', partition: 0, offset: 2 }])).check();
    await until(
      'all have failed',
      () => handlers.map((each) => each.health().deadLettered).join() === `2,1,${FAILED.length}`,
      WAIT_MS,
    );
    for (const id of FAILED) await app.job(Reports, id).result().catch(String);
    if (jobStore) await app.schedules(Reports).set('yearly', { recurrence: every(8_760 * HOUR_MS), payload: 'valid' });
    await grant(write('unrelated')); // A producer gets its id only if it may write somewhere.
    api = await startConsole('console');
  }, 3 * WAIT_MS);

  afterAll(async () => {
    await Promise.all(consoles.splice(0).map((each) => each.close()));
    await app.close();
    await broker.close();
  });

  it('explains an action of a principal that may not write at all', async () => {
    const reader = await startConsole('reader');
    await expect(reader.post(...send('orders'))).rejects.toMatchObject({
      status: 403,
      message: expect.stringContaining('may not write to any topic'),
    });
  });

  // A `create` right comes first, because the topic exists once an attempt has had it. No two rows create the same topic.
  it.each<Action>([
    ['a publish', ...send('orders'), write('orders')],
    ['an urgent job', ...send('mail', { priority: 'high' }), write(jobStore ? 'mail' : 'mail.high')],
    [
      'a delayed job',
      ...send('mail', { delayMs: HOUR_MS }),
      either(write('mail'), ['create topic mail.tl-delays', ...write('mail.tl-delays')]),
    ],
    ['a tracked job', ...send('reports'), changeRights],
    ['a call', ...send('price'), ['create topic trunkline-console.inbox', ...write('price')]],
    ['a pause', '/queues/mail/pause', {}, write('trunkline.pauses')],
    [
      'a run of a schedule',
      '/queues/shop.nightly.schedule/run',
      {},
      write(jobStore ? 'shop.tl-schedules' : 'shop.nightly.schedule'),
    ],
    [
      'a cancellation',
      '/queues/reports/job/cancel',
      { id: 'unwanted' },
      write(jobStore ? 'reports' : 'reports.tl-jobs'),
    ],
    [
      'a redrive',
      '/dead-letters/redrive',
      firstLetter('orders.shop'),
      [
        'create topic orders.shop.redriven',
        'create topic orders.shop.tl-retry',
        ...write('orders.shop.tl-retry', 'trunkline.pauses', 'orders.shop.redriven'),
      ],
    ],
    [
      'a discard',
      '/dead-letters/discard',
      firstLetter('refunds.shop'),
      ['create topic refunds.shop.redriven', ...write('refunds.shop.redriven')],
    ],
    [
      'a reset',
      '/cluster/reset',
      { group: 'idle', moves: [{ topic: 'orders', partition: 0, from: 2, to: 0 }] },
      ['read group idle'],
    ],
    ['an early run', '/queues/reports/job/run-now', { id: 'early' }, changeRights],
    [
      'a retry',
      '/queues/reports/job/retry',
      { id: 'failed' },
      // On the job store, the worker has created the topic with its first dead letter.
      [...either([], ['create topic reports.workers.redriven']), ...repairRights],
    ],
    ['a correction', '/queues/reports/job/correct', { id: 'corrected', payload: '"valid"' }, repairRights],
    [
      'a removal',
      '/queues/reports/job/remove',
      { id: 'removed' },
      write(jobStore ? 'reports' : 'reports.tl-jobs', 'reports.workers.redriven'),
    ],
    ['a retry of a selection', '/queues/reports/jobs/retry', { ids: ['failed'] }, repairRights],
    ['a retry of all jobs', '/queues/reports/jobs/retry-all', {}, repairRights],
    [
      'a redrive of jobs',
      '/dead-letters/redrive',
      { ...firstLetter('reports.workers'), untilOffset: 100 },
      repairRights,
    ],
    [
      'a cleaning',
      '/queues/reports/clean',
      { state: 'failed' },
      [...either(workerRights, write('reports.tl-jobs')), ...write('reports.workers.redriven')],
    ],
    ['limits', '/queues/mail/limits', { limits: { concurrency: 2 } }, write('trunkline.pauses')],
    ...(jobStore ? storeActions : []),
  ])('needs exactly the documented rights for %s, and names one that is missing', async (_, path, body, rights) => {
    const act = () => api.post<{ jobId?: string }>(path, { ...body, confirm: true });
    await until('no job is pending', async () => !/waiting|running/.test(JSON.stringify(await effects())), WAIT_MS);
    const before = await effects();
    await grant(rights);
    try {
      for (const missing of rights) {
        await revoke([missing]);
        const resource = missing.replace(/^\w+ /, '').replaceAll('.', '\\.');
        const message = expect.stringMatching(new RegExp(`^The console's principal lacks a right.* ${resource}[ /.:]`));
        await expect(act()).rejects.toMatchObject({ status: 403, message });
        expect(await effects()).toEqual(before);
        await grant([missing]);
      }
      const { jobId } = await act();
      // A job that is still running would change the effects that the next test compares.
      if (jobId !== undefined) await app.job(Reports, jobId).result();
    } finally {
      await revoke(rights);
    }
  });

  if (jobStore) {
    it('needs no right on groups for the figures of queues', async () => {
      const restricted = await startConsole('restricted');
      await revoke(['describe group *'], 'restricted');
      await eventually<Overview>(restricted, '/overview', ({ unchecked }) =>
        expect(unchecked).toMatchObject([{ area: 'Groups' }]),
      );
      const { queues, schedules } = await restricted.get<QueueList>('/queues');
      expect([...queues, ...schedules].map(({ workers }) => workers)).toEqual([1, 1, 1]);
    });
    return;
  }

  it('reports no figures and no problems for queues whose groups it may not describe', async () => {
    const restricted = await startConsole('restricted');
    await revoke(['describe group *'], 'restricted');
    await eventually<QueueList>(restricted, '/queues', ({ queues, schedules }) => {
      const figures = [...queues, ...schedules].map(({ workers, unfinished, groupError }) => [
        workers,
        unfinished,
        groupError,
      ]);
      expect(figures).toEqual(Array(3).fill([undefined, undefined, expect.stringContaining('AUTHORIZATION')]));
    });
    const { unchecked, problems, totals } = await restricted.get<Overview>('/overview');
    expect(unchecked).toMatchObject([{ area: 'Groups' }, { area: 'Queues' }]);
    expect(problems.filter(({ kind }) => kind === 'queue-without-workers' || kind === 'old-waiting-job')).toEqual([]);
    expect(totals.waitingJobs).toBeUndefined();
  });
});
