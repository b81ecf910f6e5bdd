import { Bus, type PlannedAcl, type ResourcePlan, combined } from '@trunkline/bus';
import { busInternals } from '@trunkline/bus/internal';
import { redis } from '@trunkline/engine-redis';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { until } from '@trunkline/test-support';
import type { Feature, Probe, Scenario } from './planned-features.js';
import type { Right, SecuredCluster } from './secured-cluster.js';

export const ROLES = ['client', 'server'] as const;

/** Some scenarios reject messages, and some have priorities on Apache Kafka, whose workers warn about their keys. */
const EXPECTED_WARNING = /poison|different priorities can run concurrently/;

/** `kafka-plan` runs an application with default settings on the topics and rights that it has planned for Apache Kafka. */
export type Setup = 'default' | 'log-store' | 'kafka-plan';
export type Role = (typeof ROLES)[number];

/** One run of a scenario, with its own names and principals. */
export class Trial {
  readonly buses: Record<Role, Bus>;
  readonly plans: Record<Role, ResourcePlan>;
  /** Warnings and errors, except the expected ones. */
  readonly logged: string[] = [];
  readonly #scenario: Scenario;
  #isClosed = false;

  constructor(
    private readonly cluster: SecuredCluster,
    feature: Feature,
    setup: Setup = 'default',
    redisUrl?: string,
  ) {
    const prefix = cluster.nextPrefix();
    this.#scenario = feature(
      prefix,
      redisUrl !== undefined || (cluster.brokerType === 'trunkline' && setup !== 'log-store'),
    );
    const record = (text: string, fields?: object): void => {
      const line = `${text} ${JSON.stringify(fields)}`;
      if (!EXPECTED_WARNING.test(line) || line.includes('AUTHORIZATION')) this.logged.push(line);
    };
    const logger = { debug: () => {}, info: () => {}, warn: record, error: record };
    const limits = { inboxPartitions: 1, responderAbsenceMs: 1 };
    const options = { logger, limits, clock: nodeClock, random: nodeRandom, sharedTopicPrefix: prefix, journal: true };
    const busOf = (role: Role): Bus => {
      const topics = cluster.engine(prefix + role, setup !== 'log-store');
      const engine = redisUrl === undefined ? topics : combined({ topics, rest: redis({ url: redisUrl }) });
      const { claims } = this.#scenario;
      const bus = new Bus({ ...options, service: prefix + role, engine, ...(claims && { claims }) });
      this.#scenario[role](bus);
      return bus;
    };
    const planOf = (role: Role, peer: Role): ResourcePlan =>
      this.buses[role].plan({
        brokerType: setup === 'kafka-plan' ? 'kafka' : cluster.brokerType,
        peers: this.#scenario.withPeer?.includes(role) ? [prefix + peer] : [],
      });
    this.buses = { client: busOf('client'), server: busOf('server') };
    this.plans = { client: planOf('client', 'server'), server: planOf('server', 'client') };
  }

  /** `omitted` is replaced by Describe if it is on a topic, so that the check at start-up does not notice. */
  async provision(omitted?: PlannedAcl): Promise<void> {
    const parts = ROLES.flatMap((role) => [this.plans[role], this.plans[role].optional!]);
    const topics = new Map(parts.flatMap((part) => part.topics).map((topic) => [topic.name, topic]));
    (await this.cluster.admin.topics.create([...topics.values()])).check();
    const weakened = (acl: PlannedAcl): Right[] =>
      acl.resourceType === 'topic' ? [{ ...acl, operation: 'describe' }] : [];
    for (const { service, acls, optional } of Object.values(this.plans)) {
      await this.cluster.grant(
        service,
        [...acls, ...optional!.acls].flatMap((acl) => (acl === omitted ? weakened(acl) : [acl])),
      );
    }
  }

  async run(waitMs: number): Promise<void> {
    const { client, server } = this.buses;
    await client.start();
    await this.#scenario.beforeServer?.(client);
    await server.start();
    await this.#scenario.run(client, this.#probe(waitMs), server);
  }

  /** What an operator would notice in the log or in health. */
  get problem(): string | undefined {
    // Health is also down while a subscription starts, so only a denial counts.
    const reports = Object.values(this.buses).map((bus) => JSON.stringify(bus.health()));
    return this.logged[0] ?? reports.find((report) => report.includes('AUTHORIZATION_FAILED'));
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await Promise.all(Object.values(this.buses).map((bus) => bus.close()));
  }

  #probe(waitMs: number): Probe {
    const { admin, operator } = this.cluster;
    const wait: Probe['until'] = (what, condition) => until(what, () => this.#isClosed || condition(), waitMs);
    const rest = busInternals(this.buses.client).connection.engine.capabilities.combination?.engines.rest;
    return {
      routesCalls: (rest ?? operator).capabilities.calls !== undefined,
      until: wait,
      joined: (group) =>
        wait(`${group} has a member`, async () => (await operator.capabilities.members.count('', group)) > 0),
      written: (topic, count = 1) =>
        wait(`${topic} has ${count} records`, async () => {
          if (rest !== undefined && topic.endsWith('.workers.dead'))
            return (await rest.capabilities.admin.offsetRanges(topic)).some(({ end }) => end >= count);
          const end = { topic, partition: 0, at: 'latest' } as const;
          return ((await admin.offsets.list([end])).value(end).offset ?? 0) >= count;
        }),
    };
  }
}
