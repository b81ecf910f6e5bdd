import type { NodeId } from '@trunkline/kernel';
import { type BrokerImage, type MetadataImage, endPointOf } from '@trunkline/broker-metadata';
import { errorCode } from '@trunkline/kafka-protocol';

/** A broker with its address on one listener. */
export interface ReachableBroker {
  readonly nodeId: NodeId;
  readonly host: string;
  readonly port: number;
  readonly rack: string | null;
}

const NO_NODES: readonly NodeId[] = [];

/** The brokers and leaders of a metadata image, as the clients of one listener see them. */
export class LeaderView {
  /** The unfenced brokers that have the listener. */
  readonly brokers: readonly ReachableBroker[];
  readonly #reachable: ReadonlySet<NodeId>;

  constructor(
    private readonly image: MetadataImage,
    listenerName: string,
  ) {
    this.brokers = [...image.brokers.values()].flatMap((broker) => reachable(broker, listenerName));
    this.#reachable = new Set(this.brokers.map(({ nodeId }) => nodeId));
  }

  reaches(id: NodeId): boolean {
    return this.#reachable.has(id);
  }

  /** The reachable brokers in `ids`. Returns the same array if all are reachable. */
  reached(ids: readonly NodeId[]): readonly NodeId[] {
    return ids.every((id) => this.reaches(id)) ? ids : ids.filter((id) => this.reaches(id));
  }

  /** The unreachable brokers in `ids`. */
  unreached(ids: readonly NodeId[]): readonly NodeId[] {
    return ids.every((id) => this.reaches(id)) ? NO_NODES : ids.filter((id) => !this.reaches(id));
  }

  /** The error of a partition with this leader, or 0. Only clients that know LISTENER_NOT_FOUND get it. */
  errorCodeOf(leader: NodeId, knowsListeners = true): number {
    if (this.reaches(leader)) return 0;
    const broker = this.image.brokers.get(leader);
    const lacksListener = broker !== undefined && !broker.fenced;
    return errorCode(lacksListener && knowsListeners ? 'LISTENER_NOT_FOUND' : 'LEADER_NOT_AVAILABLE');
  }
}

function reachable(broker: BrokerImage, listenerName: string): readonly ReachableBroker[] {
  const endPoint = endPointOf(broker, listenerName);
  if (broker.fenced || endPoint === undefined) return [];
  return [{ nodeId: broker.id, host: endPoint.host, port: endPoint.port, rack: broker.rack }];
}
