import type { AssignedPartition, Deliver, Delivery } from '@trunkline/bus';
import { type TopicPartition, nameOfPartition } from '@trunkline/client';
import type { Logger } from '@trunkline/kernel';
import { MARKED_MAX, markOf, takenOver, textOf } from './mark.js';
import { progressOf } from './progress-text.js';
import { type Solitude, partitionGoes } from './solitude.js';

/** What a watch needs to know. */
export interface DeathWatchOptions {
  /** Which process this is, to whoever reads its marks. */
  readonly self: string;
  readonly solitude: Solitude;
  /** The offset of a message is committed with its transaction: only the first one is written down, and never after it ran. */
  readonly isTransactional: boolean;
  readonly deliver: Deliver;
  readonly logger: Pick<Logger, 'warn'>;
  /** Commits the position of a partition once more, with `words`. */
  readonly commit: (partition: TopicPartition) => Promise<void>;
}

/** A partition was lost because the event loop of this process was blocked. */
export interface Stall {
  readonly durationMs: number;
  /** Whether messages of the partition were running, or were finished and not committed. */
  readonly hadWork: boolean;
}

interface Watched {
  readonly deaths: Map<number, number>;
  readonly begun: Set<number>;
  /** Messages below it are written down before they begin. */
  untilOffset: number;
  running: number;
  isLeaving: boolean;
}

/** Unfinished messages that a dispatcher holds: so far behind the last one that was finished others may have run. */
const LOOK_AHEAD = 1_000;
/** With so many processes gone a message runs alone: which of those under way it was is not known before. */
const ALONE_FROM = 2;
/** With so many a message is given up, and not begun. */
const GIVEN_UP_FROM = 5;
/** So many run side by side while they are written down: a mark has no more places, and one is for who runs alone. */
const TOGETHER_MAX = MARKED_MAX - 1;

/**
 * Finds the message that ends its process, by marks beside the committed offsets of a subscription's partitions.
 *
 * Whoever reads a partition says so in each commit, and takes it back when it lets go in order. Who finds the mark of
 * another writes down what it begins from there on, before it begins. Who finds messages written down counts a death for
 * each; those that were there twice run alone, so that only the guilty one is counted further.
 */
export class DeathWatch {
  readonly #partitions = new Map<string, Watched>();
  readonly #stalls = new Map<string, Stall>();
  #isCalm = true;

  constructor(private readonly options: DeathWatchOptions) {}

  deliver(delivery: Delivery): Promise<void> {
    const { deliver, solitude } = this.options;
    return this.#isCalm && !solitude.isTaken ? deliver(delivery) : this.#carefully(delivery);
  }

  /** If the partition comes back to this process, its interrupted messages are counted as if the process had crashed. */
  stalled(partition: TopicPartition, stall: Stall): void {
    this.#stalls.set(nameOfPartition(partition), stall);
  }

  /** Takes a partition over from whoever left this metadata. Answers what to commit beside `offset` before it is read. */
  take(partition: TopicPartition, offset: number, metadata: string): string | undefined {
    const { self, isTransactional } = this.options;
    const name = nameOfPartition(partition);
    const mark = markOf(metadata);
    const stall = mark.holder === self ? this.#stalls.get(name) : undefined;
    this.#stalls.delete(name);
    const { isOrderly, deaths } = takenOver(mark, self, stall !== undefined);
    // Nothing is recorded before the first stall, but the first uncommitted message is known to have started.
    if (stall?.hadWork === true && mark.begun.length === 0 && !deaths.has(offset)) deaths.set(offset, 1);
    for (const known of deaths.keys()) if (known < offset) deaths.delete(known);
    if (!isOrderly && stall?.hadWork !== false) this.#logRedelivery(name, offset, deaths, stall);
    const lastFinished = progressOf(offset, metadata).finished.at(-1)?.until ?? offset;
    const untilOffset = isTransactional ? Infinity : isOrderly && deaths.size === 0 ? 0 : lastFinished + LOOK_AHEAD;
    const watched = { deaths, begun: new Set<number>(), untilOffset, running: 0, isLeaving: false };
    this.#partitions.set(name, watched);
    this.#look();
    return isTransactional ? undefined : this.words(partition);
  }

  /** What stands beside a committed offset while the partition is read. */
  words(partition: TopicPartition): string {
    const watched = this.#partitions.get(nameOfPartition(partition));
    if (watched === undefined) return '';
    return textOf({ holder: this.options.self, begun: [...watched.begun], deaths: watched.deaths });
  }

  /** The position of a partition has risen. */
  moved({ channel: topic, partition, position }: AssignedPartition): void {
    if (this.#isCalm) return;
    const watched = this.#partitions.get(nameOfPartition({ topic, partition }));
    if (watched === undefined || position < watched.untilOffset) return;
    watched.untilOffset = 0;
    this.#look();
  }

  /** They go, or all do: what waits to begin does not any more. What runs goes on. */
  leave(partitions?: readonly TopicPartition[]): void {
    const names = partitions?.map(nameOfPartition) ?? [...this.#partitions.keys()];
    for (const name of names) {
      const watched = this.#partitions.get(name);
      if (watched !== undefined) watched.isLeaving = true;
    }
    this.options.solitude.look();
  }

  /** Forgets a partition. Answers what to commit beside its last offset; undefined: nothing has to be taken back, or can be. */
  left(partition: TopicPartition): string | undefined {
    const name = nameOfPartition(partition);
    const watched = this.#partitions.get(name);
    this.#partitions.delete(name);
    this.#look();
    if (watched === undefined) return undefined;
    // A transaction may have moved the offset, or may do so yet.
    if (this.options.isTransactional && (watched.begun.size === 0 || watched.running > 0)) return undefined;
    return textOf({ begun: [], deaths: watched.deaths });
  }

  #logRedelivery(name: string, offset: number, deaths: ReadonlyMap<number, number>, stall: Stall | undefined): void {
    const cause =
      stall === undefined
        ? 'its previous owner crashed or lost its session'
        : `the event loop was blocked for ${stall.durationMs} ms and the session expired; ` +
          'move long computations to a worker thread, or raise sessionTimeoutMs';
    const interruptions = [...deaths].map(([at, count]) => `${at}:${count}`).join(',');
    this.options.logger.warn(`redelivering the unfinished messages of ${name}: ${cause}`, { offset, interruptions });
  }

  #look(): void {
    this.#isCalm = [...this.#partitions.values()].every(({ untilOffset }) => untilOffset === 0);
  }

  async #carefully(delivery: Delivery): Promise<void> {
    const { solitude, deliver } = this.options;
    const { channel: topic, partition, offset } = delivery;
    const watched = this.#partitions.get(nameOfPartition({ topic, partition }));
    const isWanted = (): boolean => watched?.isLeaving === false;
    const deaths = watched?.deaths.get(offset) ?? 0;
    if (watched === undefined || deaths < ALONE_FROM) {
      const hasRoom = (): boolean =>
        watched === undefined || offset >= watched.untilOffset || watched.begun.size < TOGETHER_MAX;
      // Others that waited for the same place may have been quicker.
      do await solitude.pass(isWanted, hasRoom);
      while (!hasRoom());
      if (watched === undefined || offset >= watched.untilOffset) return await deliver(delivery);
      return await this.#marked(watched, withDeaths(delivery, deaths));
    }
    const notAlone = async (): Promise<void> => {
      if (!this.options.isTransactional) await this.#unmark(watched, delivery);
    };
    await solitude.run(isWanted, () => this.#marked(watched, withDeaths(delivery, deaths)), notAlone);
  }

  async #marked(watched: Watched, delivery: Delivery): Promise<void> {
    const { isTransactional, deliver } = this.options;
    const { channel: topic, partition, offset, deaths = 0 } = delivery;
    if (!watched.begun.has(offset)) {
      watched.begun.add(offset);
      try {
        await this.options.commit({ topic, partition });
      } catch (reason) {
        this.#unbegin(watched, offset);
        throw reason;
      }
    }
    if (watched.isLeaving) throw partitionGoes();
    watched.running += 1;
    try {
      await deliver(delivery);
      // Whoever has the partition next may get it again, while an earlier message is not finished.
      if (deaths < GIVEN_UP_FROM) watched.deaths.delete(offset);
      if (isTransactional) this.#passed(watched);
    } finally {
      watched.running -= 1;
      if (!isTransactional) {
        if (deaths >= ALONE_FROM) await this.#unmark(watched, delivery);
        else this.#unbegin(watched, offset); // It is committed with the next.
      }
    }
  }

  #unbegin(watched: Watched, offset: number): void {
    watched.begun.delete(offset);
    this.options.solitude.look();
  }

  /** Its transaction has committed an offset that says nothing of it. */
  #passed(watched: Watched): void {
    watched.begun.clear();
    watched.untilOffset = 0;
    this.#look();
  }

  /** Before others begin: what ends the process from now on may be one of them. */
  async #unmark(watched: Watched, { channel: topic, partition, offset }: Delivery): Promise<void> {
    this.#unbegin(watched, offset);
    await this.options.commit({ topic, partition }).catch(() => {});
  }
}

/** An interrupted run is an attempt too. */
function withDeaths(delivery: Delivery, deaths: number): Delivery {
  return deaths === 0 ? delivery : { ...delivery, deaths, attempt: delivery.attempt + deaths };
}
