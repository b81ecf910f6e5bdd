import type { Contract } from '../../core/contracts/contract.js';
import { roleOfContract } from '../../core/engine-roles.js';
import { TrunklineError } from '../../core/errors/error.js';
import type { BusLimits } from '../../core/options/limits.js';
import { HeldPayload, copyOptions } from './held-payload.js';
import type { Pending, SendBatcher } from './send-batcher.js';

/**
 * Limits the sends that wait before their payload is encoded: for the connection, their channel's set-up, their codec or
 * the outbox. They count together with the pending sends of their server. The batcher does not count them in turn, because
 * its sends may be what they wait for.
 */
export class WaitingSends {
  /** How many sends are waiting, by channel. */
  readonly #channels = new Map<string, number>();
  /** The waiting sends, by the pending sends that they count with. */
  readonly #totals = new Map<Pending, Pending>();
  readonly #calls: Pending = { count: 0, bytes: 0 };

  constructor(
    private readonly limits: BusLimits,
    private readonly batcher: SendBatcher,
  ) {}

  /** Like `holdPayload`, for a send that takes its payload at most once. Rejects with `OVERLOADED`. */
  hold<T, Options extends object, Result>(
    contract: Pick<Contract, 'kind' | 'name'>,
    payload: T,
    options: Options,
    send: (payload: T, options: Options) => Promise<Result>,
  ): Promise<Result> {
    // A send does not overtake those of its channel, so it would have to wait too.
    const rejection = this.#channels.size > 0 && this.#channels.has(contract?.name) && this.#rejection(contract);
    if (rejection) return Promise.reject(rejection);
    const held = new HeldPayload(payload, true);
    const result = send(held as T, copyOptions(options));
    // A missing contract has failed the send.
    return held.isTaken || !contract ? result : result.finally(this.#add(contract, held));
  }

  /** Counts a send until its payload is taken, or the returned function is called. */
  #add(contract: Pick<Contract, 'kind' | 'name'>, held: HeldPayload): () => void {
    const [{ name }, sent, bytes] = [contract, this.#sentOf(contract), held.save()];
    const total = this.#totals.get(sent) ?? { count: 0, bytes: 0 };
    this.#totals.set(sent, total);
    const change = (by: number): void => {
      const count = (this.#channels.get(name) ?? 0) + by;
      if (count === 0) this.#channels.delete(name);
      else this.#channels.set(name, count);
      total.count += by;
      total.bytes += by * bytes;
    };
    change(1);
    held.onDropped = () => change(-1);
    return () => held.drop();
  }

  #sentOf(contract: Pick<Contract, 'kind'>): Pending {
    const isOneWay = contract.kind === 'topic' || contract.kind === 'queue';
    return isOneWay ? this.batcher.pendingOn(roleOfContract(contract)) : this.#calls;
  }

  #rejection(contract: Pick<Contract, 'kind' | 'name'>): TrunklineError | undefined {
    const { maxPendingSends, maxPendingSendBytes } = this.limits;
    const sent = this.#sentOf(contract);
    const { count = 0, bytes = 0 } = this.#totals.get(sent) ?? {};
    if (count + sent.count < maxPendingSends && bytes + sent.bytes < maxPendingSendBytes) return undefined;
    const limit = count + sent.count < maxPendingSends ? 'maxPendingSendBytes' : 'maxPendingSends';
    const detail = `too many sends are pending, or waiting for a connection or a set-up (limits.${limit})`;
    return new TrunklineError('OVERLOADED', `${contract.name}: ${detail}; await earlier sends first`);
  }
}
