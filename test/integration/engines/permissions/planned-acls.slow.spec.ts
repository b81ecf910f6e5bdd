import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { Bus, type PlannedAcl, Reject, every, json, queue, topic as defineTopic } from '@trunkline/bus';
import { busInternals } from '@trunkline/bus/internal';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { describeUnless, startApacheKafka, startRedis, until } from '@trunkline/test-support';
import {
  type RunningBroker,
  freePortPair,
  ownKafkaSkipReason,
  trunkline,
} from '../../../conformance/client/brokers.js';
import {
  CALL_FEATURES,
  FEATURES,
  type Feature,
  QUEUE_FEATURES,
  TRUNKLINE_FEATURES,
  largePayloads,
} from './planned-features.js';
import { ROLES, type Role, type Setup, Trial } from './planned-trial.js';
import { SecuredCluster, TRIALS_MAX, WAIT_MS } from './secured-cluster.js';

const USERS = Array.from({ length: TRIALS_MAX }, (_, trial) => ROLES.map((role) => `t${trial}.${role}`)).flat();
const PROPERTIES = {
  'listener.security.protocol.map': 'CONTROLLER:PLAINTEXT,PLAINTEXT:SASL_PLAINTEXT',
  'inter.broker.listener.name': 'PLAINTEXT',
  'sasl.enabled.mechanisms': 'PLAIN',
  'sasl.mechanism.inter.broker.protocol': 'PLAIN',
  'listener.name.plaintext.plain.sasl.jaas.config':
    'org.apache.kafka.common.security.plain.PlainLoginModule required username="admin" password="pw" ' +
    `${['admin', ...USERS].map((user) => `user_${user}="pw"`).join(' ')};`,
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users': 'User:admin;User:ANONYMOUS',
};
/** How long a scenario may take before a missing right counts as the cause. */
const STALL_MS = 15_000;
/** Snapshots and config checks may warn after a scenario has finished. */
const LATE_WARNING_MS = 3_000;

function useCluster(brokerType: 'kafka' | 'trunkline', start: () => Promise<RunningBroker>): () => SecuredCluster {
  let cluster: SecuredCluster;
  beforeAll(async () => {
    cluster = new SecuredCluster(await start(), brokerType);
    await cluster.operator.start();
  });
  // Each has its own timeout: a denied start ends after 75 s, and the broker then closes thousands of logs.
  afterAll(() => Promise.all(closing));
  afterAll(() => cluster?.close());
  return () => cluster;
}

/** Resolves with how the server's first handler shares its messages. */
async function expectToWork(trial: Trial): Promise<string | undefined> {
  try {
    await trial.provision();
    await trial.run(WAIT_MS);
    expect(trial.problem).toBeUndefined();
    return trial.buses.server.health().lanes[0]?.sharing;
  } finally {
    await trial.close();
  }
}

/** An installation that an earlier release has planned has neither the redrive channel nor rights on it. */
async function expectRedrivesAfterUpgrade(cluster: SecuredCluster): Promise<void> {
  const prefix = cluster.nextPrefix();
  const events = defineTopic(`${prefix}events`, json<number>());
  const options = { clock: nodeClock, random: nodeRandom, sharedTopicPrefix: prefix, announcements: false };
  const busOf = (service: string): Bus => new Bus({ ...options, service, engine: cluster.engine(service) });
  const [server, manager, admin] = [busOf(`${prefix}server`), busOf(`${prefix}client`), busOf('admin')];
  const group = `${events.name}.${server.service}`;
  const channel = `${group}.tl-retry`;
  let runs = 0;
  const handler = server.subscribe(events, () => (++runs === 1 ? Promise.reject(new Reject('poison')) : undefined));
  manager.declare({ manages: [{ contract: events, group: server.service }] });
  const provision = async (bus: Bus, isNew: boolean): Promise<void> => {
    const { topics, acls } = bus.plan();
    await cluster.admin.topics.create(topics.filter(({ name }) => (name === channel) === isNew));
    await cluster.grant(
      bus.service,
      acls.filter(({ resourceName }) => (resourceName === channel) === isNew),
    );
  };
  try {
    expect(server.plan().topics.map(({ name }) => name)).not.toContain(channel);
    for (const bus of [server, manager]) await provision(bus, false);
    await Promise.all([server, manager, admin].map((bus) => bus.start()));
    await admin.publish(events, 1);
    await until('the dead letter', () => handler.health().deadLettered === 1, WAIT_MS);
    await expect(manager.deadLetters(group).retry(0)).rejects.toThrow(`needs Write on ${channel}`);
    await expect(admin.deadLetters(group).retry(0)).rejects.toThrow(`allow User:${server.service} Read and Write`);
    expect(server.health().status).toBe('up');

    // The manager may not read ACLs, so only the subscriber can report its missing rights.
    await provision(manager, true);
    await manager.deadLetters(group).retry(0);
    await until('health is down', () => server.health().status === 'down', WAIT_MS);
    expect(handler.health().reason).toContain('allow this service Read and Write');
    await provision(server, true);
    await until('the event runs', () => runs === 2 && server.health().status === 'up', WAIT_MS);
  } finally {
    await Promise.all([server, manager, admin].map((bus) => bus.close()));
  }
}

/** Only the optional right to read announcements lets an instance hold a kind that another service publishes. */
async function expectNewKind(cluster: SecuredCluster, mayRead: boolean): Promise<void> {
  const prefix = cluster.nextPrefix();
  const events = defineTopic(`${prefix}events`, json<number>());
  const [known, added] = [events.eventKind('known', json<number>()), events.eventKind('added', json<number>())];
  const warnings: string[] = [];
  const record = (text: string): void => void warnings.push(text);
  const logger = { debug: () => {}, info: () => {}, warn: record, error: record };
  const options = { clock: nodeClock, random: nodeRandom, sharedTopicPrefix: prefix, logger };
  const busOf = (service: string): Bus => new Bus({ ...options, service, engine: cluster.engine(service) });
  const [old, next, admin] = [busOf(`${prefix}server`), busOf(`${prefix}server`), busOf('admin')];
  const handler = old.subscribe(known, () => {});
  next.subscribe([known, added], () => {});
  const { topics, acls, optional } = old.plan();
  const granted = optional!.acls.filter(({ neededBy }) => mayRead || !neededBy.includes('new event kinds'));
  const isDecided = async (): Promise<boolean> => {
    await admin.publish(added, 1);
    const { notice = '', skippedKinds } = handler.health();
    return mayRead ? notice.includes('"added"') : skippedKinds !== undefined;
  };
  try {
    (await cluster.admin.topics.create([...topics, ...optional!.topics])).check();
    await cluster.grant(old.service, [...acls, ...granted]);
    for (const bus of [old, next, admin]) await bus.start();
    await until(`the kind is ${mayRead ? 'held' : 'skipped'}`, isDecided, WAIT_MS);
    expect({ warnings, status: old.health().status }).toEqual({ warnings: [], status: 'up' });
  } finally {
    await Promise.all([old, next, admin].map((bus) => bus.close()));
  }
}

/** A bus whose start is still being retried takes over a minute to close, so the next trial does not wait. */
const closing: Promise<void>[] = [];

/** Resolves with what goes wrong without a right, or with undefined if nothing does. */
async function failureWithout(trial: Trial, omitted: PlannedAcl): Promise<string | undefined> {
  await trial.provision(omitted);
  let outcome: string | undefined = 'the scenario has stalled';
  let endMs = performance.now() + STALL_MS;
  trial.run(STALL_MS).then(
    () => ([outcome, endMs] = [undefined, performance.now() + LATE_WARNING_MS]),
    (reason: unknown) => ([outcome, endMs] = [String(reason), 0]),
  );
  await until('an outcome', () => trial.problem !== undefined || performance.now() >= endMs, WAIT_MS);
  const noticed = trial.problem ?? outcome;
  closing.push(trial.close());
  return noticed;
}

async function expectEachNeeded(cluster: SecuredCluster, feature: Feature, setup: Setup): Promise<void> {
  const { plans } = new Trial(cluster, feature, setup);
  // Every worker has the rights for these features, and one scenario uses them.
  const isChecked = ({ neededBy }: PlannedAcl): boolean =>
    feature === TRUNKLINE_FEATURES['a stored schedule, a set and a failure hook'] ||
    neededBy.some((by) => !/^(stored schedules|failure hooks) of /.test(by));
  // Likewise, every subscriber has the rights for redriven events.
  const isRedriven = plans.client.topics.some(({ name }) => name.endsWith('.tl-retry'));
  const isForRedrives = (role: Role, { resourceName }: PlannedAcl): boolean =>
    resourceName.endsWith('.tl-retry') ||
    (resourceName.endsWith('.pauses') && plans[role].topics.some(({ name }) => name.endsWith('.broadcast.dead')));
  const pending = ROLES.flatMap((role) =>
    plans[role].acls.flatMap((acl, at) =>
      isChecked(acl) && (isRedriven || !isForRedrives(role, acl)) ? { role, at } : [],
    ),
  );
  const unneeded: string[] = [];
  const work = async (): Promise<void> => {
    for (let next = pending.pop(); next !== undefined; next = pending.pop()) {
      const trial = new Trial(cluster, feature, setup);
      const acl = trial.plans[next.role].acls[next.at]!;
      const failure = await failureWithout(trial, acl);
      if (failure === undefined) unneeded.push(`${next.role}: ${acl.operation} on ${acl.resourceName}`);
    }
  };
  expect(pending.length).toBeGreaterThan(0);
  await Promise.all(Array.from({ length: 6 }, work));
  expect(unneeded).toEqual([]);
}

describeUnless(ownKafkaSkipReason, 'the planned topics and rights on Apache Kafka', () => {
  const cluster = useCluster('kafka', async () =>
    startApacheKafka({ port: await freePortPair(), properties: PROPERTIES }),
  );

  it.each(Object.entries(FEATURES))('suffice for %s', async (_, feature) => {
    await expectToWork(new Trial(cluster(), feature));
  });

  it.each(Object.entries(FEATURES))('suffice for %s when combined with Redis', async (_, feature) => {
    const server = await startRedis();
    await expectToWork(new Trial(cluster(), feature, 'default', server.url)).finally(() => server.close());
  });

  it('of an earlier release let subscribers start, and a redrive names the missing ones', async () => {
    await expectRedrivesAfterUpgrade(cluster());
  });

  it.each([true, false])('hold a new kind only with the right to read announcements: %s', (mayRead) =>
    expectNewKind(cluster(), mayRead),
  );

  it('suffice to clean up large payloads', async () => {
    await expectToWork(new Trial(cluster(), largePayloads));
  });

  it('let workers lease jobs, once they may check that fewer than three brokers can host share groups', async () => {
    const trial = new Trial(cluster(), FEATURES['an unordered queue']);
    const right = {
      resourceType: 'cluster',
      resourceName: 'kafka-cluster',
      patternType: 'literal',
      operation: 'describe_configs',
    } as const;
    await cluster().grant(trial.buses.server.service, [right]);
    expect(await expectToWork(trial)).toBe('leases');
  });
});

describe('the planned topics and rights on our broker', () => {
  const cluster = useCluster('trunkline', () => trunkline.start(PROPERTIES));

  const cases = [
    ...Object.entries(TRUNKLINE_FEATURES).map(([name, feature]) => [name, feature, 'default'] as const),
    ...Object.entries(QUEUE_FEATURES).map(
      ([name, feature]) => [`${name} with jobStore: false`, feature, 'log-store'] as const,
    ),
  ];

  it.each(cases)('suffice for %s', async (_, feature, setup) => {
    await expectToWork(new Trial(cluster(), feature, setup));
  });

  it.each(Object.entries(QUEUE_FEATURES))(
    'suffice for %s if they were planned for Apache Kafka',
    async (_, feature) => {
      await expectToWork(new Trial(cluster(), feature, 'kafka-plan'));
    },
  );

  it.each(['default', 'log-store'] as const)('suffice to clean up large payloads (%s)', async (setup) => {
    await expectToWork(new Trial(cluster(), largePayloads, setup));
  });

  it('of an earlier release let subscribers start, and a redrive names the missing ones', async () => {
    await expectRedrivesAfterUpgrade(cluster());
  });

  it.each([true, false])('hold a new kind only with the right to read announcements: %s', (mayRead) =>
    expectNewKind(cluster(), mayRead),
  );

  it('include Read on the dead letters, without which a worker warns that it cannot clean up large payloads', async () => {
    const trial = new Trial(cluster(), largePayloads);
    const right = trial.plans.server.acls.find(
      ({ operation, neededBy }) => operation === 'read' && neededBy.some((by) => by.startsWith('large payloads')),
    );
    expect(right).toMatchObject({ operation: 'read', resourceName: expect.stringMatching(/\.workers\.dead$/) });
    expect(await failureWithout(trial, right!)).toMatch(/workers\.dead.*AUTHORIZATION_FAILED/);
  });

  it('include the delay log, without which a worker of a log-based queue removes no large payload', async () => {
    const trial = new Trial(cluster(), largePayloads, 'log-store');
    try {
      await trial.provision();
      await trial.run(WAIT_MS);
      const { service, topics } = trial.plans.server;
      const { name } = topics.find((topic) => topic.name.endsWith('jobs.tl-delays'))!;
      await cluster().admin.acls.delete([{ principal: `User:${service}`, resourceName: name }]);
      await until('the warning', () => trial.logged.some((line) => /could not be removed.*tl-delays/.test(line)));
    } finally {
      await trial.close();
    }
  });

  it('keep work running that is on the log-based store, and after its migration once the new plan is applied', async () => {
    const prefix = cluster().nextPrefix();
    const service = `${prefix}server`;
    const jobs = queue(`${prefix}jobs`, json<number>(), { tracked: true, priorities: true });
    const [ticks, results, runs] = [`${service}.tick.schedule`, [] as number[], { count: 0 }];
    const options = { clock: nodeClock, random: nodeRandom, sharedTopicPrefix: prefix, announcements: false };
    const create = () => {
      const created = new Bus({ ...options, service, engine: cluster().engine(service) });
      created.declare([jobs]);
      created.work(jobs, (job) => void results.push(job));
      created.schedule('tick', every(1_000), () => void runs.count++);
      return created;
    };
    let bus = create();
    const { admin, operator } = cluster();
    const stageOf = (name: string) => operator.capabilities.jobs!.moves.stageOf(name);
    const runsAgain = async () => {
      const before = runs.count;
      await until('the schedule runs', () => runs.count > before + 1, WAIT_MS);
    };
    const [earlier, current] = [bus.plan(), bus.plan({ brokerType: 'trunkline' })];
    (await admin.topics.create(earlier.topics)).check();
    await cluster().grant(service, earlier.acls);
    try {
      await bus.start();
      await bus.enqueue(jobs, 1, { delayMs: 8_000 });
      await until('the delayed job runs', () => results.includes(1), WAIT_MS);
      await runsAgain();
      expect({ stage: await stageOf(ticks), status: bus.health().status }).toEqual({ stage: 'log', status: 'up' });

      await cluster().grant(
        service,
        current.acls.filter(({ resourceName }) => resourceName.includes('.tl-schedules')),
      );
      (await admin.topics.create(current.topics.filter(({ name }) => name.endsWith('.tl-schedules')))).check();
      await runsAgain();
      await bus.drain(WAIT_MS);
      const tool = new Bus({ ...options, service: 'tool', engine: cluster().engine('admin') });
      await tool.start();
      for (const name of [jobs.name, ticks]) await busInternals(tool).migrateToJobStore(name);
      await tool.close();
      await (bus = create()).start();
      await bus.enqueue(jobs, 2);
      await until('the job runs in the job store', () => results.includes(2), WAIT_MS);
      await runsAgain();
      expect(bus.health().status).toBe('up');
    } finally {
      await bus.close();
    }
  });

  it.each(cases.filter(([name]) => !(name in CALL_FEATURES)))('are each needed for %s', async (_, feature, setup) => {
    await expectEachNeeded(cluster(), feature, setup);
  });
});

// A plan includes the rights with which a call falls back to its topics, and a routed call does not use them all.
describe('the planned topics and rights on our broker without routing', () => {
  const cluster = useCluster('trunkline', () => trunkline.start({ ...PROPERTIES, 'trunkline.push.enable': 'false' }));

  it.each(Object.entries(CALL_FEATURES))('suffice and are each needed for %s', async (_, feature) => {
    await expectToWork(new Trial(cluster(), feature));
    await expectEachNeeded(cluster(), feature, 'default');
  });
});
