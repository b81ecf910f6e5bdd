import { ApiError, type NodeId, sleep, type Uuid, ZERO_UUID, workersGroup } from '@trunkline/kernel';
import { CONFIG_RESOURCE_TYPES, JOB_STORE_CONFIG, type TopicImage } from '@trunkline/broker-metadata';
import { type JOB_MOVE_STAGES, QUEUE_MOVE_STEPS, QueueMove } from '@trunkline/kafka-protocol';
import type { Partition } from '../replica/partition.js';
import { coordinatorOf } from '../log-queues/group-progress.js';
import type { MoveComponents } from './dependencies.js';
import {
  checked,
  idleAt,
  type Position,
  requestMoveStep,
  STEP_TIMEOUT_MS,
  type StepResult,
  type TopicStep,
} from './move-steps.js';

/** The controller responds once live brokers have applied a change, so this wait is rarely needed. */
const APPLY = { checkMs: 20, checksMax: 250 } as const;

/** Moves one plain topic into the job store. It runs on the leader of partition 0, for one leader epoch. */
export class QueueMover {
  readonly leaderEpoch: number;
  #hold: { readonly holder: string; readonly untilMs: number } | undefined;
  #taking: { readonly attemptId: Uuid; readonly done: Promise<void> } | undefined;
  #finishing: Promise<void> | undefined;

  constructor(
    private readonly partition: Partition,
    private readonly components: MoveComponents,
  ) {
    this.leaderEpoch = partition.leaderEpoch;
  }

  /** A hold that ends during a `take` lasts until its outcome is known, so that nobody resumes sending in between. */
  get stage(): (typeof JOB_MOVE_STAGES)[number] {
    const { isQueue, moved } = this.partition.config;
    if (isQueue === true) return moved?.stage ?? 'stored';
    return this.#holder === undefined && this.#taking === undefined ? 'log' : 'held';
  }

  hold(holder: string, ms: number): boolean {
    const { clock } = this.components;
    if (this.stage !== 'log' && (this.stage !== 'held' || this.#holder !== holder)) return false;
    this.#requireUncompacted();
    this.#hold = { holder, untilMs: clock.monotonicMs() + ms };
    return true;
  }

  release(holder: string): void {
    if (this.#holder === holder) this.#hold = undefined;
  }

  /** Resolves with whether this attempt has moved the topic, now or before. Only one runs at a time. */
  async take(holder: string, attemptId: Uuid): Promise<boolean> {
    if (this.#taking === undefined && this.stage === 'held' && this.#holder === holder) {
      this.#taking = { attemptId, done: this.#take(holder, attemptId).finally(() => (this.#taking = undefined)) };
    }
    if (this.#taking?.attemptId === attemptId) await this.#taking.done;
    return this.partition.config.moved?.attemptId === attemptId;
  }

  async finish(): Promise<void> {
    if (this.stage !== 'importing') return;
    this.#finishing ??= this.#commit('finish', ZERO_UUID, []).finally(() => (this.#finishing = undefined));
    await this.#finishing;
  }

  get #holder(): string | undefined {
    const hold = this.#hold;
    return hold !== undefined && this.components.clock.monotonicMs() < hold.untilMs ? hold.holder : undefined;
  }

  /** A queue is never compacted, so retention would delete the keys of a table. */
  #requireUncompacted(): void {
    const { topic, config } = this.partition;
    if (!config.compacts) return;
    const remedy = 'define it with topic(), or set its cleanup.policy to delete';
    throw new ApiError('POLICY_VIOLATION', `${topic} is compacted, so it cannot become a queue; ${remedy}`);
  }

  async #take(holder: string, attemptId: Uuid): Promise<void> {
    const topic = this.components.metadata.image.topics.byId(this.partition.topicId);
    if (topic === undefined) return;
    const progress = await this.#progress(topic);
    const starts = progress.isIdle ? await this.#starts(topic, progress.positions) : undefined;
    if (starts === undefined) return;
    // A worker that has joined meanwhile could finish records after those starts.
    const { isIdle, positions } = await this.#progress(topic);
    if (!isIdle || positions.length !== progress.positions.length) return;
    this.partition.mustLead(this.leaderEpoch);
    if (this.#holder !== holder) return;
    this.#requireUncompacted();
    await this.#commit('take', attemptId, starts);
    this.#hold = undefined;
  }

  async #progress({ name }: TopicImage): Promise<StepResult> {
    const coordinator = coordinatorOf(workersGroup(name), this.components);
    return coordinator === undefined ? idleAt([]) : await this.#requestStep(coordinator, 'progress', []);
  }

  /** Where the jobs begin. Without `positions` no worker has read the topic, so all its records are jobs. */
  async #starts(topic: TopicImage, positions: readonly Position[]): Promise<readonly Position[] | undefined> {
    if (positions.length > 0) return await this.#drainedEnds(topic, positions);
    const zeros = idleAt(topic.partitions.map(() => 0)).positions;
    // A topic that has been a queue holds an outdated journal, which its next leader would replay.
    const configs = this.components.metadata.image.configs.of(CONFIG_RESOURCE_TYPES.topic, topic.name);
    return configs.has(JOB_STORE_CONFIG) ? await this.#drainedEnds(topic, zeros) : zeros;
  }

  /** Returns undefined if a partition has a message after its position. */
  async #drainedEnds({ partitions }: TopicImage, positions: readonly Position[]): Promise<Position[] | undefined> {
    if (positions.length !== partitions.length) return undefined;
    const leaders = new Set(partitions.map(({ leader }) => leader));
    const ledBy = (node: NodeId): Position[] => positions.filter((_, index) => partitions[index]!.leader === node);
    const results = await Promise.all(Array.from(leaders, (node) => this.#requestStep(node, 'drained', ledBy(node))));
    if (!results.every(({ isIdle }) => isIdle)) return undefined;
    return results.flatMap((result) => result.positions).sort((left, right) => left.partition - right.partition);
  }

  #requestStep(node: NodeId, step: TopicStep['step'], positions: readonly Position[]): Promise<StepResult> {
    const { topic, topicId } = this.partition;
    return requestMoveStep(node, { step, topic, topicId, positions }, this.components);
  }

  /** Sends a step to the controller, and waits until this broker has applied it. */
  async #commit(step: 'take' | 'finish', attemptId: Uuid, positions: readonly Position[]): Promise<void> {
    const { controllerChannel, clock } = this.components;
    const { topic, topicId } = this.partition;
    const request = { step: QUEUE_MOVE_STEPS.indexOf(step), topicId, attemptId, positions };
    checked(await controllerChannel.request(QueueMove, request, STEP_TIMEOUT_MS));
    for (let checks = 0; this.stage === (step === 'take' ? 'held' : 'importing'); checks++) {
      this.partition.mustLead(this.leaderEpoch);
      if (checks === APPLY.checksMax)
        throw new ApiError('REQUEST_TIMED_OUT', `this broker has not applied the move of ${topic}`);
      await sleep(clock, APPLY.checkMs);
    }
  }
}
