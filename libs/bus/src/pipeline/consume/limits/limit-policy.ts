import { limitGroup, shownNumber } from '@trunkline/kernel';
import type { BusContext } from '../../../core/context.js';
import { channelName } from '../../../core/contracts/contract.js';
import type { RatePermit } from '../../../core/engine.js';
import { Reject } from '../../../core/errors/error.js';
import type { Message } from '../../../core/messages/message.js';
import { typeName } from '../../../core/options/input-types.js';
import type { NamedRate } from '../../../core/options/named-limit.js';
import type { BatchPermit, BatchScheduler } from '../batches/batch-scheduler.js';
import { type BatchMember, BatchPermits } from './batch-permits.js';
import { LimitAccounts } from './limit-accounts.js';
import type { RateLimiter } from './rate-limiter.js';

/** The weight of the latest message in the average cost. */
const AVERAGE_WEIGHT = 0.05;

/**
 * Converts the messages of one handler into spends of its named limit. For the `RateLimiter`, it is also a rate of `count`
 * messages in `perMs`: one run of messages with the average cost.
 */
export class LimitPolicy {
  /** The limit's name under the option `channelNames`. */
  readonly name: string;
  readonly group: string;
  readonly by: ((message: Message) => string) | undefined;
  readonly accounts: LimitAccounts;
  readonly #batchPermits: BatchPermits | undefined;
  readonly #messages = new WeakMap<Message, BatchMember & { name?: string }>();
  #averageCost: number | undefined;

  constructor(
    { engine, clock, names }: Pick<BusContext, 'engine' | 'clock' | 'names'>,
    private readonly rate: NamedRate,
    private readonly batches: BatchScheduler | undefined,
    limiter: () => RateLimiter,
  ) {
    const { name, perMs = 0, cost = Infinity } = rate.limit;
    this.name = channelName(`channelNames: the limit ${name}`, names.channelOf(name));
    this.group = limitGroup(this.name);
    this.by = rate.by;
    const accounts = new LimitAccounts({
      clock,
      perMs,
      spend: (spend) => engine.capabilities.rates!.spend!({ group: this.group, ...spend }),
    });
    const waiting = (byName: string): Iterable<{ member: BatchMember; wake: () => void }> =>
      limiter()
        .waiting(byName)
        .map(({ message, wake }) => ({ member: this.#messages.get(message)!, wake }));
    // A batch may start early by the slack. It leaves that much of the period unused, or the provider would refuse it.
    const costMax = perMs === 0 ? cost : cost * (1 - accounts.slackMs / perMs);
    this.accounts = accounts;
    this.#batchPermits =
      batches && new BatchPermits({ clock, accounts, batches, costMax, spendMsOf: this.#spendMsOf, waiting });
  }

  get count(): number {
    const fitting = Math.floor((this.rate.limit.cost ?? Infinity) / (this.#averageCost ?? 0));
    return Math.max(1, Math.min(this.batches?.size ?? 1, fitting));
  }

  get perMs(): number {
    return this.#spendMsOf(this.count * (this.#averageCost ?? 0));
  }

  /**
   * Records the cost of a message before it requests a permit. Throws `Reject` for a cost that can never be paid, or that
   * would hold everyone for longer than one period.
   */
  assess(message: Message, cost: unknown, kindName: string | undefined): void {
    const { cost: costMax = Number.MAX_VALUE } = this.rate.limit;
    if (typeof cost !== 'number' || !Number.isFinite(cost) || cost < 0) {
      const given = typeof cost === 'number' ? shownNumber(cost) : typeName(cost);
      throw new Reject(`rate.cost must return a finite number of at least 0, got ${given}`);
    }
    if (cost > costMax) throw new Reject(`its cost of ${cost} is above the ${costMax} of the limit ${this.name}`);
    this.#averageCost = cost * AVERAGE_WEIGHT + (this.#averageCost ?? cost) * (1 - AVERAGE_WEIGHT);
    this.#messages.set(message, { cost, batchKey: `${kindName ?? ''}/${this.batches?.keyOf(message)}` });
  }

  /** Admits a message on the permit of a batch that is filling. Returns undefined if the message needs a new permit. */
  readonly join = (name: string, message: Message): Promise<RatePermit> | undefined => {
    const member = this.#messages.get(message)!;
    member.name = name;
    return this.#batchPermits?.join(name, member);
  };

  readonly acquire = (name: string, message: Message): RatePermit | Promise<RatePermit> => {
    const [member, nextMs] = [this.#messages.get(message)!, this.accounts.waitMs(name)];
    if (nextMs > 0) return { isAcquired: false, nextMs };
    return this.#batchPermits?.open(name, member) ?? this.accounts.acquire(name, this.#spendMsOf(member.cost));
  };

  /** What an admitted message costs, its name from `rate.by`, and the permit of its batch. */
  admissionOf(message: Message): { cost: number; name?: string; permit?: BatchPermit } | undefined {
    return this.#messages.get(message);
  }

  /** The part of the period that a run uses up: by its cost, or as one of `runs`, whichever is more. */
  readonly #spendMsOf = (cost: number): number => {
    const { perMs = 0, runs = Infinity, cost: costMax = Infinity } = this.rate.limit;
    return perMs * Math.min(1, Math.max(1 / runs, cost / costMax));
  };
}
