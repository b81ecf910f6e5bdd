import type { Codec } from '../../core/contracts/codec.js';
import { handlerCodecs, senderCodecs } from '../../core/contracts/contract-codecs.js';
import type { Contract } from '../../core/contracts/contract.js';
import { TrunklineError } from '../../core/errors/error.js';
import { withoutKind } from '../../core/contracts/job-kinds.js';
import type { SendExchange, SendNext } from '../../core/interceptor.js';
import { SendLimit } from '../../core/send-limit.js';
import { payloadSnapshot } from '../../core/snapshot.js';
import type { BusLimits } from '../../core/options/limits.js';
import type { PendingOperations } from '../../core/lifetime/pending-operations.js';
import { errorMessage } from '../../core/errors/thrown-value.js';

/** A preparation, and how many sends have yet to resume from it. */
interface Preparation {
  done: Promise<void>;
  /** The contracts that `done` covers. The kinds of a queue share a preparation, so that their sends keep their order. */
  readonly contracts: Set<Contract>;
  waiting: number;
}

/** Calls `prepare` of the codecs with which this process encodes: at start-up, or else before the first send. */
export class CodecPreparer {
  readonly #prepared = new WeakSet<Codec<unknown, never>>();
  readonly #preparations = new Map<Contract, Preparation>();
  readonly #handled = new WeakMap<object, Contract>();
  readonly #waiting: SendLimit;

  constructor(
    private readonly limits: BusLimits,
    private readonly sendSteps: PendingOperations,
  ) {
    this.#waiting = new SendLimit(limits, 'waiting for their codec');
  }

  /** Records that `consumer` encodes the replies or results of `contract`. */
  handles<Consumer extends object>(consumer: Consumer, contract: Contract): Consumer {
    this.#handled.set(consumer, contract);
    return consumer;
  }

  /** Prepares what these consumers and the senders of the declared contracts need. */
  start(consumers: readonly object[], declared: readonly Contract[]): Promise<void> {
    const handled = consumers.flatMap((consumer) => this.#handled.get(consumer) ?? []);
    return this.#prepare([...declared.flatMap(senderCodecs), ...handled.flatMap(handlerCodecs)]);
  }

  /** Prepares the codec of a contract's results, for a handler that joins a consumer. Undefined if it is prepared. */
  prepareResults(contract: Contract): Promise<void> | undefined {
    const codecs = handlerCodecs(contract);
    return codecs.some((codec) => this.#isPending(codec)) ? this.#prepare(codecs) : undefined;
  }

  /** Whether a send must go through {@link after}. */
  mustWait(contract: Contract): boolean {
    // A send must not overtake those that have yet to resume from a finished preparation.
    if (this.#preparations.size > 0 && this.#preparations.has(withoutKind(contract))) return true;
    if ('codec' in contract) return this.#isPending(contract.codec);
    return this.#isPending(contract.request) || (contract.kind === 'upload' && this.#isPending(contract.part));
  }

  /**
   * Calls `send` once the contract's codecs are prepared, with the payload as it is now. Sends resume in the order of their
   * calls.
   */
  after(contract: Contract, exchange: SendExchange, send: SendNext): Promise<unknown> {
    this.#waiting.check(contract.name);
    const restore = payloadSnapshot(contract.name, exchange.payload, this.limits);
    const shared = withoutKind(contract);
    const prepare = (): Promise<void> => this.#prepare(senderCodecs(contract));
    const preparation = this.#preparations.get(shared) ?? {
      done: prepare(),
      contracts: new Set([contract]),
      waiting: 0,
    };
    if (!preparation.contracts.has(contract)) preparation.done = preparation.done.then(prepare);
    preparation.contracts.add(contract);
    this.#preparations.set(shared, preparation);
    preparation.waiting += 1;
    this.#waiting.add(restore.sizeBytes);
    const resume = (): void => {
      preparation.waiting -= 1;
      this.#waiting.remove(restore.sizeBytes);
      if (preparation.waiting === 0) this.#preparations.delete(shared);
    };
    return this.sendSteps.track(contract.name, preparation.done).then(
      () => {
        resume();
        return send({ ...exchange, payload: restore() });
      },
      (reason: unknown) => {
        resume();
        throw reason;
      },
    );
  }

  #isPending(codec: Codec<unknown, never>): boolean {
    return codec.prepare !== undefined && !this.#prepared.has(codec);
  }

  async #prepare(codecs: readonly Codec<unknown, never>[]): Promise<void> {
    const preparing = [...new Set(codecs)]
      .filter((codec) => this.#isPending(codec))
      .map(async (codec) => {
        await codec.prepare?.();
        this.#prepared.add(codec);
      });
    try {
      await Promise.all(preparing);
    } catch (reason) {
      if (reason instanceof TrunklineError) throw reason;
      throw new TrunklineError('ENCODE_FAILED', `a codec failed to prepare: ${errorMessage(reason)}`, {
        cause: reason,
      });
    }
  }
}
