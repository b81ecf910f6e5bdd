import { baseOf, isFirstTime } from '@trunkline/kernel';
import type { ConsumerSpec } from '../../pipeline/consume/consumer-spec.js';
import type { HandlerConsumer } from '../../pipeline/consume/handler-consumer.js';
import type { KeptPositions } from '../../pipeline/consume/kept-positions.js';
import type { BusContext } from '../../core/context.js';
import type { EngineCapabilities, LogGap, Subscription } from '../../core/engine.js';
import { engineFor, engineOf } from '../../core/engine-roles.js';
import { TrunklineError } from '../../core/errors/error.js';
import { waitAtMost } from '../../core/waiting.js';
import { CheckpointStore } from './checkpoint-store.js';
import { DeadLetterWatch } from './dead-letter-watch.js';
import { PeriodicChecks } from './periodic-checks.js';
import { PositionWatch, type PositionWatchOptions } from './position-watch.js';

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

/** The group of a subscriber, failure hook, worker or schedule. */
export function checkpointedGroupOf({ mode, isRedelivered }: ConsumerSpec): string | undefined {
  return mode.kind === 'group' && isRedelivered === true ? mode.group : undefined;
}

/** Schedules the checks for the losses that no reader notices: forgotten positions and expired dead letters. */
export class LossMonitor {
  readonly #store: CheckpointStore;
  readonly #saves: PeriodicChecks;
  readonly #letterChecks: PeriodicChecks;
  readonly #lastSaves = new Set<Promise<unknown>>();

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

  /** Keeps checkpoints of a member's positions. `channel` is one that the group reads. */
  keepPositions(channel: string, options: PositionWatchOptions): KeptPositions {
    const watch = new PositionWatch(this.#store, options);
    const own = (): EngineCapabilities => engineOf(this.deps.engine, channel).capabilities;
    return {
      listener: watch,
      restore: async (channels) => {
        let isUnreadable: Promise<boolean> | undefined;
        await own().restorePositions?.(options.group, channels, async (...at) =>
          (await (isUnreadable ??= this.#isStoreUnreadable())) ? undefined : await watch.checkpointOf(...at),
        );
      },
      // On other servers, a queue's positions last, and are dropped on purpose when the queue changes its store.
      follow: (subscription) =>
        options.lost === undefined && own().restorePositions === undefined
          ? () => {}
          : this.#follow(watch, subscription),
    };
  }

  /** A service without the right to read checkpoints still starts, and its first save logs the warning. */
  async #isStoreUnreadable(): Promise<boolean> {
    const { isReadDenied, hasChannel } = engineFor(this.deps.engine, 'topics').capabilities;
    const { channel } = this.deps.shared.checkpoints;
    return !(await hasChannel(channel)) || (await isReadDenied?.(channel)) === true;
  }

  #follow(watch: PositionWatch, subscription: Subscription): () => void {
    let isClosing = false;
    const dropRevoked = (): void => watch.retain(subscription.status().assigned);
    const remove = this.#saves.add(async () => {
      dropRevoked();
      await watch.save().catch((reason: unknown) => {
        if (!isClosing) this.#failed('lost positions', TrunklineError.from(reason, 'ENGINE_REFUSED'));
      });
    });
    const saved: Promise<unknown> = subscription.ended
      .then(() => watch.save())
      .catch(() => {})
      .finally(() => this.#lastSaves.delete(saved));
    this.#lastSaves.add(saved);
    return () => {
      isClosing = true;
      remove();
      dropRevoked();
    };
  }

  #watchPositions(consumer: HandlerConsumer): void {
    const { spec, report } = consumer;
    const group = checkpointedGroupOf(spec);
    if (group === undefined) return;
    const lost = spec.isWork === true ? undefined : (gap: LogGap): void => report.losses.lostPosition(gap);
    const positions = this.keepPositions(spec.channel, { group, from: spec.from, lost });
    consumer.keepPositions(positions);
    consumer.onSubscribed((subscription) => consumer.onClose(positions.follow(subscription)));
  }

  #watchDeadLetters(consumer: HandlerConsumer): void {
    const group = deadLetterGroupOf(consumer.spec);
    if (group === undefined) return;
    const watch = new DeadLetterWatch(this.deps, this.#store, {
      group,
      isTransactional: consumer.spec.transactional === true,
      expired: (channel, count) => consumer.report.losses.expiredLetters(channel, count),
    });
    consumer.onSubscribed(() => this.#repeat(consumer, `expired dead letters of ${group}`, () => watch.check()));
  }

  #repeat(consumer: HandlerConsumer, subject: string, run: () => Promise<void>): void {
    if (!consumer.isSubscribed) return;
    const failed = (reason: unknown): void => {
      if (consumer.isSubscribed) this.#failed(subject, TrunklineError.from(reason, 'ENGINE_REFUSED'));
    };
    consumer.onClose(this.#letterChecks.add(() => run().catch(failed)));
  }

  /** The engine reports an outage itself. Any other failure is logged once. */
  #failed(subject: string, { retriable, message }: TrunklineError): void {
    if (retriable || !isFirstTime(this, subject)) return;
    this.deps.logger.warn(`cannot detect ${subject}; grant what "trunkline plan" lists, also as optional`, {
      error: message,
    });
  }
}
