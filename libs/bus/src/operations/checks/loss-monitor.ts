import { baseOf } from '@trunkline/kernel';
import type { ConsumerSpec } from '../../pipeline/consume/consumer-spec.js';
import type { HandlerConsumer } from '../../pipeline/consume/handler-consumer.js';
import type { BusContext } from '../../core/context.js';
import { TrunklineError } from '../../core/errors/error.js';
import { waitAtMost } from '../../core/waiting.js';
import { CheckpointStore } from './checkpoint-store.js';
import { DeadLetterWatch } from './dead-letter-watch.js';
import { PeriodicChecks } from './periodic-checks.js';
import { PositionWatch } from './position-watch.js';

/** Brokers apply retention at this interval by default. */
const INTERVAL_MS = 300_000;
const FIRST_CHECK_MS = 1_000;
const FIRST_SAVE_MS = 3_000;
/** How long the last checkpoints may delay a shutdown. */
const CLOSE_MS = 1_000;

/** The group whose dead letters a consumer writes. */
export function deadLetterGroupOf({ deadLetters }: ConsumerSpec): string | undefined {
  return deadLetters && baseOf(deadLetters.channel, 'dead');
}

/** The group of a subscriber or failure hook. A queue's positions are dropped on purpose when it changes its store. */
export function checkpointedGroupOf({ mode, isRedelivered, isWork }: ConsumerSpec): string | undefined {
  return mode.kind === 'group' && isRedelivered === true && isWork !== true ? mode.group : undefined;
}

/** Schedules the checks for the losses that no reader notices: forgotten positions and expired dead letters. */
export class LossMonitor {
  readonly #store: CheckpointStore;
  readonly #saves: PeriodicChecks;
  readonly #letterChecks: PeriodicChecks;
  readonly #lastSaves = new Set<Promise<unknown>>();
  readonly #warned = new Set<string>();

  constructor(private readonly deps: Pick<BusContext, 'engine' | 'clock' | 'logger' | 'shared' | 'instance'>) {
    this.#store = new CheckpointStore(deps);
    this.#saves = new PeriodicChecks(deps.clock, FIRST_SAVE_MS, INTERVAL_MS);
    this.#letterChecks = new PeriodicChecks(deps.clock, FIRST_CHECK_MS, INTERVAL_MS);
  }

  /** Call before the consumer starts. */
  watch(consumer: HandlerConsumer): void {
    this.#watchPositions(consumer);
    this.#watchDeadLetters(consumer);
  }

  /** Call after the consumers have closed. */
  async close(): Promise<void> {
    if (this.#lastSaves.size > 0) await waitAtMost(this.deps.clock, CLOSE_MS, Promise.all(this.#lastSaves));
  }

  #watchPositions(consumer: HandlerConsumer): void {
    const { spec, report } = consumer;
    const group = checkpointedGroupOf(spec);
    if (group === undefined) return;
    const watch = new PositionWatch(this.#store, {
      group,
      from: spec.from,
      lost: (gap) => report.losses.lostPosition(gap),
    });
    const dropRevoked = (): void => watch.retain(consumer.health().assigned);
    consumer.watchPositions(watch);
    consumer.onClose(dropRevoked);
    consumer.onSubscribed(({ ended }) => {
      this.#repeat(consumer, this.#saves, 'lost positions', () => {
        dropRevoked();
        return watch.save();
      });
      const saved: Promise<unknown> = ended
        .then(() => watch.save())
        .catch(() => {})
        .finally(() => this.#lastSaves.delete(saved));
      this.#lastSaves.add(saved);
    });
  }

  #watchDeadLetters(consumer: HandlerConsumer): void {
    const group = deadLetterGroupOf(consumer.spec);
    if (group === undefined) return;
    const watch = new DeadLetterWatch(this.deps, this.#store, {
      group,
      isTransactional: consumer.spec.transactional === true,
      expired: (channel, count) => consumer.report.losses.expiredLetters(channel, count),
    });
    consumer.onSubscribed(() =>
      this.#repeat(consumer, this.#letterChecks, `expired dead letters of ${group}`, () => watch.check()),
    );
  }

  #repeat(consumer: HandlerConsumer, checks: PeriodicChecks, subject: string, run: () => Promise<void>): void {
    if (!consumer.isSubscribed) return;
    const failed = (reason: unknown): void => {
      if (consumer.isSubscribed) this.#failed(subject, TrunklineError.from(reason, 'ENGINE_REFUSED'));
    };
    consumer.onClose(checks.add(() => run().catch(failed)));
  }

  /** The engine reports an outage itself. Any other failure is logged once. */
  #failed(subject: string, { retriable, message }: TrunklineError): void {
    if (retriable || this.#warned.has(subject)) return;
    this.#warned.add(subject);
    this.deps.logger.warn(`cannot detect ${subject}; grant what "trunkline plan" lists as optional`, {
      error: message,
    });
  }
}
