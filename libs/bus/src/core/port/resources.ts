import type { Contract } from '../contracts/contract.js';

/** A group of a topic's subscribers. `group` is `<service>` or `<service>.<group>`, as in `bus.group`. */
export interface NamedGroup {
  readonly contract: Contract;
  readonly group: string;
}

/** What a process does with contracts besides handling them. */
export interface ContractUsage {
  /** It publishes, enqueues or sends requests. This includes delays, `backlog` and job handles. */
  readonly sends?: readonly Contract[];
  /** It seals sets whose final jobs go to these queues. `sends` includes this. */
  readonly finalJobs?: readonly Contract[];
  /** It uses `table`, `history`, `backlog` or job handles. */
  readonly reads?: readonly Contract[];
  /** It pauses, resumes or drains these groups, reads and redrives their dead letters, or purges their jobs. */
  readonly manages?: readonly (Contract | NamedGroup)[];
}

export interface PlanOptions {
  /**
   * The services whose inboxes this one writes to: those that call its responders, respond to its streams and uploads,
   * or drain its groups. Default: none.
   */
  readonly peers?: readonly string[];
  /**
   * `trunkline` plans queues and schedules for the job store, and omits the rights that only Apache Kafka needs.
   * Default: `kafka`, which works on both.
   */
  readonly brokerType?: 'kafka' | 'trunkline';
}

export interface PlannedTopic {
  readonly name: string;
  /** Absent if the broker's default applies. */
  readonly partitions?: number;
  /** Absent if the broker's default applies. */
  readonly replicationFactor?: number;
  readonly configs: Readonly<Record<string, string>>;
  /** Configs that are normally left out if the brokers reject them, but that the application has set. Absent if none. */
  readonly requiredConfigs?: readonly string[];
}

export interface PlannedGroup {
  readonly name: string;
  readonly topics: readonly string[];
}

/** An operation that the service's principal must be allowed. */
export interface PlannedAcl {
  readonly resourceType: 'topic' | 'group' | 'transactional_id';
  readonly resourceName: string;
  readonly patternType: 'literal' | 'prefixed';
  readonly operation: 'read' | 'write' | 'describe' | 'describe_configs' | 'alter_configs';
  /** The handlers and declarations that need it, such as `work email.send`. */
  readonly neededBy: readonly string[];
}

/** The resources of a cluster that one bus needs, sorted by name. */
export interface PlannedResources {
  readonly topics: readonly PlannedTopic[];
  /** The groups that it joins. They need not be created. */
  readonly groups: readonly PlannedGroup[];
  readonly acls: readonly PlannedAcl[];
}

/** What a queue or schedule that is planned for the job store needs instead, while it is on the log-based store. */
export interface LogStoreFallback extends PlannedResources {
  /** It applies if this topic exists and does not belong to the job store, or if the brokers have no job store. */
  readonly topic: string;
}

/** The result of `bus.plan`. */
export interface ResourcePlan extends PlannedResources {
  readonly service: string;
  /** The topics and rights for announcements, the journal and loss detection, if any. The service works without them. */
  readonly optional?: PlannedResources;
  /** For installations with queues from before the job store. Absent if nothing is planned for the job store. */
  readonly fallbacks?: readonly LogStoreFallback[];
  /** With `combined`: the queues, schedules and calls that are on its second engine, and so have no topics here. */
  readonly rest?: { readonly engine: string; readonly channels: readonly string[] };
  /** What the plan could not determine. */
  readonly warnings: readonly string[];
}
