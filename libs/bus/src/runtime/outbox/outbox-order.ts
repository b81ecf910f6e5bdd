import type { BusContext } from '../../core/context.js';
import { engineFor, roleOfContract } from '../../core/engine-roles.js';
import type { TrackedEnqueueOptions } from '../../core/options/send-options.js';
import type { AttachedOutbox, OrderScope } from '../../core/port/outbox.js';
import { SendLimit } from '../../core/send-limit.js';
import { checkKey } from '../../pipeline/send/send-checks.js';
import { keyText } from '../../core/messages/key-text.js';

/** For an engine without a `deliveryTimeoutMs`. */
const DELIVERY_TIMEOUT_MS = 30_000;

export function orderScope(contract: OrderScope['contract'], options: TrackedEnqueueOptions): OrderScope {
  const { key, id, set, dedupeId } = options;
  checkKey(contract.name, key);
  const text = typeof key === 'string' ? key : key && keyText(key);
  const given = Object.entries({ key: text, id, set, dedupeId }).filter(([, value]) => typeof value === 'string');
  const tags = new Map(given.map(([option, value]) => [option, `${contract.name} ${option} ${value}`]));
  return { contract, tags: [...tags.values()], jobTag: tags.get('id') };
}

/** Keeps direct calls from overtaking the rows that this process has committed, and each other while they wait. */
export class OutboxOrder {
  /** By tag, when the last waiting call has proceeded or failed. */
  readonly #tails = new Map<string, Promise<void>>();
  /** By tag, when the direct sends that had to wait have been stored or have failed. */
  readonly #sends = new Map<string, Promise<void>>();
  readonly #waiting: SendLimit;

  constructor(
    private readonly deps: Pick<BusContext, 'engine' | 'limits'>,
    private readonly outbox: AttachedOutbox,
  ) {
    this.#waiting = new SendLimit(deps.limits, 'waiting for the outbox');
  }

  get isIdle(): boolean {
    return this.#waiting.isIdle;
  }

  idle(): Promise<void> {
    return this.#waiting.idle();
  }

  /** Calls `proceed` synchronously if nothing of the scope is pending. Otherwise `check` may reject the call first. */
  after<T>(scope: OrderScope, proceed: () => Promise<T>, check?: () => Promise<void>): Promise<T> {
    return this.#mustWait(scope) ? this.#wait(scope, proceed, check) : proceed();
  }

  /** Like `after`, for a direct send. It throws `OVERLOADED`, so that a refused send is not built. */
  send<T>(scope: OrderScope, proceed: () => Promise<T>): Promise<T> {
    if (!this.#mustWait(scope)) return proceed();
    this.#waiting.check(scope.contract.name);
    return this.#trackSend(scope, this.#wait(scope, proceed));
  }

  /** The direct sends that a new row of the scope could overtake, because the outbox has delayed them. */
  delayedSends({ tags }: OrderScope): Promise<unknown> | undefined {
    const sends = tags.flatMap((tag) => this.#sends.get(tag) ?? []);
    return sends.length === 0 ? undefined : Promise.all(sends);
  }

  #mustWait(scope: OrderScope): boolean {
    return this.outbox.hasPending(scope) || scope.tags.some((tag) => this.#tails.has(tag));
  }

  async #trackSend<T>(scope: OrderScope, sending: Promise<T>): Promise<T> {
    const settled: Promise<void> = Promise.allSettled([this.delayedSends(scope), sending]).then(() => {
      for (const tag of scope.tags) if (this.#sends.get(tag) === settled) this.#sends.delete(tag);
    });
    for (const tag of scope.tags) this.#sends.set(tag, settled);
    return await sending;
  }

  async #wait<T>(scope: OrderScope, proceed: () => Promise<T>, check?: () => Promise<void>): Promise<T> {
    const { engine } = this.deps;
    const { contract, tags } = scope;
    this.#waiting.check(contract.name);
    const { deliveryTimeoutMs = DELIVERY_TIMEOUT_MS } = engineFor(engine, roleOfContract(contract)).capabilities;
    const earlier = Promise.all(tags.flatMap((tag) => this.#tails.get(tag) ?? []));
    let finish = (): void => {};
    const tail = new Promise<void>((resolve) => (finish = resolve));
    for (const tag of tags) this.#tails.set(tag, tail);
    this.#waiting.add();
    let proceeding: Promise<T>;
    try {
      if (check !== undefined) await check();
      await this.outbox.relayed(scope, deliveryTimeoutMs);
      await earlier;
      proceeding = proceed();
    } finally {
      // The successor of a failed call must still wait for the earlier ones.
      void earlier.then(() => {
        for (const tag of tags) if (this.#tails.get(tag) === tail) this.#tails.delete(tag);
        finish();
        this.#waiting.remove();
      });
    }
    return await proceeding;
  }
}
