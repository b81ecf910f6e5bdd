import type { Broker } from '@trunkline/broker';
import type { Admin } from '@trunkline/kafka-client';
import type { SimHost } from '../system/host.js';
import type { Workload } from '../system/workload.js';
import { BusScenario } from './bus-scenario.js';
import {
  type BrokerEnvironment,
  type RunState,
  type Scenario,
  type TopicShape,
  indexesOf,
  variantOf,
} from './environment.js';
import { PipelineScenario } from './pipeline-scenario.js';
import { highWatermarkOf, storedLogs } from './stored-log.js';
import { TableScenario } from './table-scenario.js';

/** Small segments, so that transactions span several. */
const SMALL_SEGMENTS = { 'segment.index.bytes': '100', 'segment.ms': '3000' };
/** The share of steps that disturb a process. The processes send by themselves. */
const ACT_PERCENT = 25;

/** Transactions and compaction on a single broker or a cluster: a compacted topic, and a pipeline or a bus handler. */
export class TransactionWorkload implements Workload {
  readonly handledCount = 0;
  readonly #state: RunState = { violations: [], isRecovering: false, acknowledged: 0 };
  readonly #scenarios: readonly Scenario[];
  readonly #hosts: SimHost[] = [];
  /** Its client is never closed, because the steps of `close` depend on garbage collection. */
  readonly #admin: Admin;
  /** The last counters of every broker process. */
  readonly #counters = new Map<Broker, Readonly<Record<string, number>>>();

  constructor(private readonly env: BrokerEnvironment) {
    const host = (kind: string): SimHost => {
      this.#hosts.push(env.host(kind));
      return this.#hosts.at(-1)!;
    };
    const context = { ...env, host, state: this.#state };
    const exactlyOnce = new (variantOf(env.sim, [PipelineScenario, PipelineScenario, BusScenario]))(context);
    this.#scenarios = [exactlyOnce, new TableScenario(context)];
    this.#admin = host('feature-operator').client().admin();
  }

  get hosts(): readonly SimHost[] {
    return this.#hosts.filter(({ alive }) => alive);
  }

  get acknowledgedCount(): number {
    return this.#state.acknowledged;
  }

  get topics(): readonly TopicShape[] {
    return this.#scenarios.flatMap(({ topics }) => topics);
  }

  async setUp(): Promise<void> {
    const topics = this.#scenarios
      .flatMap((scenario) => scenario.topics)
      .map(({ name, partitions, configs }) => ({ name, partitions, configs: { ...SMALL_SEGMENTS, ...configs } }));
    const outcomes = await this.#admin.topics.create(topics);
    for (const { name } of topics) {
      const error = outcomes.get(name)?.error;
      if (error !== undefined && !error.is('TOPIC_ALREADY_EXISTS')) throw error; // A retry finds its own topic.
    }
    await this.#changeTransactionVersion();
    for (const scenario of this.#scenarios) scenario.start();
  }

  act(): void {
    const { random } = this.env.sim;
    this.poll();
    if (!random.chance(ACT_PERCENT)) return;
    if (random.chance(4)) void this.#changeTransactionVersion();
    else this.#scenarios[random.below(this.#scenarios.length)]!.act();
  }

  /** Counts what only the brokers know. */
  poll(): void {
    for (const { broker, name } of this.env.machines) {
      if (broker === undefined) continue;
      const { cleaner, transactions } = broker.components;
      const counters = {
        cleaning: cleaner?.stats.cleanings ?? 0,
        'transaction timeout': transactions.stats().timedOut,
      };
      for (const [event, count] of Object.entries(counters)) {
        for (let at = this.#counters.get(broker)?.[event] ?? 0; at < count; at++) this.env.sim.recordFault(event, name);
      }
      this.#counters.set(broker, counters);
    }
  }

  beginRecovery(): void {
    this.#state.isRecovering = true;
  }

  pendingWork(): string[] {
    const pending = [...this.#unstablePartitions(), ...this.#scenarios.flatMap((scenario) => scenario.pendingWork())];
    return pending.length > 0 ? pending : this.#incompleteReplicas();
  }

  async check(): Promise<void> {
    for (const scenario of this.#scenarios) scenario.check();
  }

  takeViolations(): string[] {
    return this.#state.violations.splice(0);
  }

  end(): void {
    for (const host of this.hosts) host.crash(true);
  }

  /** Producers keep the version that they started with, so after a change both run side by side. */
  async #changeTransactionVersion(): Promise<void> {
    const level = this.env.sim.random.chance(50) ? 1 : 2;
    const update = { feature: 'transaction.version', level, kind: level === 1 ? 'safe_downgrade' : 'upgrade' } as const;
    // The request may be lost. The counts of commits show which versions were in use.
    await this.#admin.cluster.updateFeatures([update]).catch(() => {});
  }

  /** Includes followers and internal topics. */
  #unstablePartitions(): string[] {
    return this.env.machines.flatMap(({ broker, name: machine }) =>
      [...(broker?.components.replicas.partitions() ?? [])].flatMap(({ name, lastStableOffset, highWatermark }) =>
        lastStableOffset < highWatermark
          ? [`the last stable offset of ${name} on ${machine} is ${lastStableOffset} of ${highWatermark}`]
          : [],
      ),
    );
  }

  #incompleteReplicas(): string[] {
    const { machines } = this.env;
    return this.topics.flatMap((topic) =>
      indexesOf(topic).flatMap((partition) => {
        const end = highWatermarkOf(machines, topic.name, partition);
        return storedLogs(machines, topic.name, partition).flatMap(({ name, endOffset, openOffsets }) => [
          ...(endOffset === end ? [] : [`${name} ends at ${endOffset}, and the high watermark is ${end}`]),
          ...openOffsets.map((offset) => `${name} has no marker for the transaction at offset ${offset}`),
        ]);
      }),
    );
  }
}
