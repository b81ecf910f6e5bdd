import { ApiError, invariant, type NodeId, type ReplicatedState } from '@trunkline/kernel';
import type { BrokerImage } from '../../image/image.js';
import { brokerOf, changedBroker } from '../../image/record-conversions.js';
import type { MetadataRecord } from '../../records.js';

/** The registered brokers. */
export class Brokers implements ReplicatedState<MetadataRecord>, Iterable<BrokerImage> {
  readonly #byId = new Map<NodeId, BrokerImage>();

  constructor(readonly isCordoned: (id: NodeId) => boolean = () => false) {}

  get size(): number {
    return this.#byId.size;
  }

  get(id: NodeId): BrokerImage | undefined {
    return this.#byId.get(id);
  }

  [Symbol.iterator](): IterableIterator<BrokerImage> {
    return this.#byId.values();
  }

  /**
   * The brokers that may get new replicas, ordered by id. Fenced ones are included; those that are cordoned or shutting
   * down are not. Throws INVALID_REPLICATION_FACTOR if all are cordoned.
   */
  get usable(): readonly BrokerImage[] {
    const open = [...this].filter(({ id }) => !this.isCordoned(id));
    if (open.length === 0 && this.size > 0)
      throw new ApiError('INVALID_REPLICATION_FACTOR', 'All brokers are cordoned');
    return open.filter(({ inControlledShutdown }) => !inControlledShutdown).toSorted((a, b) => a.id - b.id);
  }

  /** Whether a broker may lead and be in an ISR: it is neither fenced nor shutting down. */
  isActive(id: NodeId): boolean {
    const broker = this.#byId.get(id);
    return broker !== undefined && !broker.fenced && !broker.inControlledShutdown;
  }

  replay(record: MetadataRecord): void {
    switch (record.kind) {
      case 'register-broker':
        this.#byId.set(record.brokerId, brokerOf(record));
        return;
      case 'broker-registration-change': {
        const broker = this.#byId.get(record.brokerId);
        invariant(broker !== undefined, 'a broker is registered before it changes');
        this.#byId.set(record.brokerId, changedBroker(broker, record));
        return;
      }
      case 'unregister-broker':
        this.#byId.delete(record.brokerId);
        return;
      default:
        return;
    }
  }

  /**
   * Returns the broker if `brokerEpoch` is current. Otherwise throws STALE_BROKER_EPOCH, and it must register again.
   */
  require(id: NodeId, brokerEpoch: bigint): BrokerImage {
    const broker = this.#byId.get(id);
    if (broker === undefined) throw new ApiError('STALE_BROKER_EPOCH', `broker ${id} is not registered`);
    if (broker.epoch !== brokerEpoch) {
      throw new ApiError('STALE_BROKER_EPOCH', `broker ${id} has epoch ${broker.epoch}, not ${brokerEpoch}`);
    }
    return broker;
  }
}
