import { SimNode } from './node.js';
import { SimTopic } from './topic.js';
import { SimTimeoutError, Simulator } from '../simulator.js';

export interface BrokerOptions {
  readonly seed: number;
  /** Each step performs an operation, injects a fault or advances time. */
  readonly steps: number;
}

export interface BrokerResult {
  /** The guarantees that were violated. Empty if the run passed. */
  readonly violations: readonly string[];
  /** A hash of all events. It is the same for the same seed, step count and code. */
  readonly hash: string;
  readonly events: number;
  readonly virtualMs: number;
  readonly acknowledged: number;
  readonly restarts: number;
  /** Returns the most recent trace lines. */
  readonly lines: () => readonly string[];
}

/** Enough for a few restarts and every kind of fault. */
export const BROKER_STEPS_DEFAULT = 300;

const TOPICS_MAX = 4;
const TOPIC_NAMES = 6;
const STOP_MS_MAX = 120_000;
const START_MS_MAX = 120_000;
const CHECK_MS_MAX = 120_000;
/** The time allowed for every client to make progress once faults have stopped. */
const RECOVERY_MS_MAX = 10_000;
const RECOVERY_BATCHES = 3;
const DISK_CAPACITY_BYTES = 2 ** 40;
const FAULTY_PATHS: readonly RegExp[] = [
  /\.log$/,
  /__cluster_metadata/,
  /__consumer_offsets/,
  /data\/t\d-\d\/.*\.log$/,
  /index|snapshot|checkpoint|\.tmp/,
];

/** Runs one seed: requests under faults, a full check after each restart, and a final recovery phase. */
export async function simulateBroker(options: BrokerOptions): Promise<BrokerResult> {
  return new BrokerSimulation(options).run();
}

class BrokerSimulation {
  readonly #sim: Simulator;
  readonly #node: SimNode;
  #topics: SimTopic[] = [];
  readonly #violations: string[] = [];
  #nextIncarnation = 0;
  #restarts = 0;
  /** Whether a disk fault was injected. Parts of the node may then stop serving until it is restarted. */
  #hasDiskFault = false;
  #acknowledged = 0;

  constructor(private readonly options: BrokerOptions) {
    this.#sim = new Simulator(options.seed);
    this.#node = new SimNode(this.#sim);
    this.#node.disk.capacityBytes = DISK_CAPACITY_BYTES;
  }

  async run(): Promise<BrokerResult> {
    try {
      await this.#start();
      for (let step = 0; step < this.options.steps && this.#isPassing(); step++) await this.#step();
      if (this.#isPassing()) await this.#awaitRecovery();
      if (this.#isPassing()) await this.#restart('crash');
      if (this.#isPassing()) await this.#restart('stop');
    } catch (reason) {
      this.#violations.push(
        reason instanceof SimTimeoutError ? `timed out: ${reason.message}` : `failed: ${String(reason)}`,
      );
    }
    this.#isPassing();
    this.#node.kill();
    const { hash, steps: events, nowMs: virtualMs } = this.#sim;
    const lines = (): readonly string[] => this.#sim.lines;
    for (const topic of this.#topics) this.#countAcknowledged(topic);
    const [acknowledged, restarts] = [this.#acknowledged, this.#restarts];
    return { violations: this.#violations, hash, events, virtualMs, acknowledged, restarts, lines };
  }

  /** Collects new violations, and returns whether there are none. */
  #isPassing(): boolean {
    const found = [...this.#node.defects.splice(0), ...this.#topics.flatMap(({ allViolations }) => allViolations)];
    this.#violations.push(...found.filter((violation) => !this.#violations.includes(violation)));
    return this.#violations.length === 0;
  }

  async #step(): Promise<void> {
    const { random } = this.#sim;
    const node = this.#node;
    if (this.#hasDiskFault && random.chance(8))
      return this.#restart(random.chance(50) ? 'crash' : random.chance(50) ? 'kill' : 'stop');
    const roll = random.below(1000);
    const topic = this.#topics[random.below(Math.max(1, this.#topics.length))];
    const existing = topic?.state === 'exists' ? topic : undefined;
    if (roll < 400) this.#pick(existing?.producers)?.act();
    else if (roll < 520) this.#pick(existing?.readers)?.act();
    else if (roll < 580) this.#pick(existing?.committers)?.act();
    else if (roll < 620) this.#create();
    else if (roll < 630) {
      if (existing !== undefined && !existing.busy && node.up) existing.delete();
    } else if (roll < 650) {
      if (existing !== undefined && !existing.busy && node.up) existing.deleteRecords();
    } else if (roll < 665) {
      if (existing !== undefined && !existing.busy && node.up) existing.alter();
    } else if (roll < 700) await this.#injectFault(roll);
    else if (roll < 715) await this.#sim.run(random.below(3000));
    else await this.#sim.run(random.below(12));
    this.#topics = this.#topics.filter((each) => {
      if (each.state === 'deleted') this.#countAcknowledged(each);
      return each.state !== 'deleted' || each.busy;
    });
  }

  async #injectFault(roll: number): Promise<void> {
    const { random } = this.#sim;
    if (roll < 680) return this.#restart(roll < 674 ? 'crash' : roll < 677 ? 'kill' : 'stop');
    if (roll < 683) {
      // This stops a log in the middle of a roll, which is too short for a random power failure to hit.
      this.#sim.trace('truncations will fail');
      this.#node.disk.fail('truncate', /\.log$/, 'EIO', 1 + random.below(4));
      this.#hasDiskFault = true;
    } else if (roll < 690) {
      const path = FAULTY_PATHS[random.below(FAULTY_PATHS.length)]!;
      this.#sim.trace(`sync of ${path} will fail`);
      this.#node.disk.fail('sync', path, 'EIO', 1 + random.below(2));
      this.#hasDiskFault = true;
    } else if (roll < 695) {
      this.#sim.trace('writes will fail');
      this.#node.disk.fail('write', FAULTY_PATHS[random.below(FAULTY_PATHS.length)]!, 'ENOSPC', 1 + random.below(2));
      this.#hasDiskFault = true;
    } else {
      const { freeBytes } = await this.#node.disk.space();
      this.#node.disk.capacityBytes -= freeBytes - random.below(4096);
      this.#sim.trace('the disk is full');
      this.#hasDiskFault = true;
    }
  }

  #create(): void {
    if (this.#topics.length >= TOPICS_MAX || !this.#node.up) return;
    const name = `t${this.#sim.random.below(TOPIC_NAMES)}`;
    if (this.#topics.some((topic) => topic.name === name)) return;
    const topic = new SimTopic(name, this.#node, this.#nextIncarnation++);
    this.#topics.push(topic);
    topic.create();
  }

  async #restart(how: 'crash' | 'kill' | 'stop'): Promise<void> {
    const { random } = this.#sim;
    this.#restarts += 1;
    if (how === 'stop') await this.#stop();
    else if (how === 'kill') this.#node.kill();
    else this.#node.crash();
    this.#clearDiskFaults();
    while (random.chance(20)) {
      // The power fails again during the start.
      const starting = this.#node.start();
      starting.catch((reason: unknown) => this.#violations.push(`the broker failed to start: ${String(reason)}`));
      await this.#sim.run(random.below(60));
      this.#node.crash();
    }
    await this.#start();
    await this.#sim.settle('the check after a restart', this.#check(), CHECK_MS_MAX);
  }

  async #stop(): Promise<void> {
    const hadDiskFault = this.#hasDiskFault;
    const stopping = this.#node.stop().catch((reason: unknown) => {
      if (!hadDiskFault) this.#violations.push(`the broker failed to shut down gracefully: ${String(reason)}`);
      this.#node.kill();
    });
    await this.#sim.settle('the broker shutdown', stopping, STOP_MS_MAX);
  }

  #clearDiskFaults(): void {
    this.#node.disk.heal();
    this.#node.disk.capacityBytes = DISK_CAPACITY_BYTES;
    this.#hasDiskFault = false;
  }

  async #start(): Promise<void> {
    await this.#sim.settle('the broker start', this.#node.start(), START_MS_MAX);
  }

  async #check(): Promise<void> {
    for (const topic of this.#topics) await topic.check();
  }

  /** Stops the faults. Every client must then get its requests acknowledged promptly. */
  async #awaitRecovery(): Promise<void> {
    await this.#restart('crash');
    const untilMs = this.#sim.nowMs + RECOVERY_MS_MAX;
    const served = this.#topics.filter(({ state }) => state === 'exists');
    const goals = served.flatMap(({ producers, committers }) => [
      ...producers.map((producer) => producer.goal(RECOVERY_BATCHES)),
      ...committers.map((committer) => committer.goal(1)),
    ]);
    for (
      let pending = goals;
      pending.length > 0 && this.#isPassing();
      pending = pending.filter(({ isReached }) => !isReached())
    ) {
      for (const { act } of pending) act();
      await this.#sim.run(5);
      if (this.#sim.nowMs < untilMs) continue;
      for (const { name } of pending)
        this.#violations.push(`${name} made no progress within ${RECOVERY_MS_MAX} virtual ms`);
      return;
    }
  }

  #countAcknowledged({ producers }: SimTopic): void {
    for (const { acknowledgedCount } of producers) this.#acknowledged += acknowledgedCount;
  }

  #pick<T>(all: readonly T[] | undefined): T | undefined {
    return all?.[this.#sim.random.below(Math.max(1, all.length))];
  }
}
