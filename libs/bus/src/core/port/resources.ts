import type { Contract } from '../contracts/contract.js';

/** A group of a topic's subscribers. `group` is `<service>` or `<service>.<group>`, as in `bus.group`. */
export interface NamedGroup {
  readonly contract: Contract;
  readonly group: string;
}

/** What a process does with contracts besides handling them. */
export interface ContractUsage {
  /**
   * The contracts on which the process publishes, enqueues or sends requests. This also covers delays, `backlog` and
   * job handles.
   */
  readonly sends?: readonly Contract[];
  /**
   * The queues that receive the final jobs of the job sets that the process seals. A queue in `sends` need not be
   * listed here.
   */
  readonly finalJobs?: readonly Contract[];
  /** The contracts that the process reads with `table`, `history`, `backlog` or job handles. */
  readonly reads?: readonly Contract[];
  /**
   * The groups that the process pauses, resumes or drains, whose dead letters it reads and redrives, or whose jobs it
   * purges, and the named limits whose holds it reads or ends.
   */
  readonly manages?: readonly (Contract | NamedGroup | { readonly kind: 'limit'; readonly name: string })[];
}

export interface PlanOptions {
  /**
   * The services to whose reply topics this service writes: those that call its responders, respond to its streams and
   * uploads, or drain its groups. Default: none.
   */
  readonly peers?: readonly string[];
  /**
   * The kind of broker to plan for. With `trunkline`, the plan puts queues and schedules in the job store, and omits
   * the rights that only Apache Kafka needs. Default: `kafka`, whose plan works on both.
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
  /**
   * The names in `configs` that must not be dropped, because the application has set them. They are otherwise optional,
   * and left out if the brokers reject them. Absent if there are none.
   */
  readonly requiredConfigs?: readonly string[];
  /**
   * Present for a job topic whose workers delete its finished jobs, as on Apache Kafka. Trunkline's broker deletes them
   * itself, so there the topic needs this as its `retention.ms`.
   */
  readonly finishedRetentionMs?: number;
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
  readonly operation: 'read' | 'write' | 'delete' | 'describe' | 'describe_configs' | 'alter_configs';
  /** The handlers and declarations that need this ACL, such as `work email.send`. */
  readonly neededBy: readonly string[];
}

/** The resources of a cluster that one bus needs, sorted by name. */
export interface PlannedResources {
  readonly topics: readonly PlannedTopic[];
  /** The groups that the bus joins. They need not be created in advance. */
  readonly groups: readonly PlannedGroup[];
  readonly acls: readonly PlannedAcl[];
}

/**
 * A plan of a service's topics and ACLs is made without a server, and assumes that queues and schedules are in the job
 * store. These are the resources that one of them needs if it turns out to be log-based instead.
 */
export interface LogStoreFallback extends PlannedResources {
  /**
   * The fallback applies if this topic exists and does not belong to the job store, or if the brokers have no job
   * store.
   */
  readonly topic: string;
}

/** The result of `bus.plan`. */
export interface ResourcePlan extends PlannedResources {
  readonly service: string;
  /**
   * The topics and ACLs that only monitoring needs, if any: those for announcements, the journal of attempts, and the
   * detection of missed messages. The service works without them.
   */
  readonly optional?: PlannedResources;
  /**
   * The resources that are needed instead if queues are still log-based, as in an installation that predates the job
   * store. Absent if the plan puts nothing in the job store.
   */
  readonly fallbacks?: readonly LogStoreFallback[];
  /** With `combined`: the queues, schedules and calls that are on its second engine, and so have no topics here. */
  readonly rest?: { readonly engine: string; readonly channels: readonly string[] };
  /** Describes anything that the plan could not determine, and may therefore lack. */
  readonly warnings: readonly string[];
}
