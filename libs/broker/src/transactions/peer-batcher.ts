import { ApiError, type NodeId, soon } from '@trunkline/kernel';

/** Connections to each node. A peer responds in order, so with only one a slow batch would delay all later ones. */
const CONNECTIONS_MAX = 4;
/** Keeps a request well below the heap that its receiver allows one. */
const BATCH_PARTITIONS_MAX = 2_000;
const QUEUED_MAX = 50_000;

/** Sends items to a node over the named connection, and resolves with one result for each, in order. */
export type SendBatch<Item, Result> = (
  nodeId: NodeId,
  items: readonly Item[],
  connectionName: string,
) => Promise<readonly Result[]>;

interface Queued<Item, Result> {
  readonly item: Item;
  readonly partitions: number;
  readonly resolve: (result: Result) => void;
  readonly reject: (reason: unknown) => void;
}

interface NodeQueue<Item, Result> {
  readonly queued: Queued<Item, Result>[];
  readonly idleConnections: string[];
}

/** Batches the items for each node without a timer: those of one tick, or those queued while all connections are busy. */
export class PeerBatcher<Item, Result> {
  readonly #nodes = new Map<NodeId, NodeQueue<Item, Result>>();

  /** `name` is the prefix of the connections' names. */
  constructor(
    private readonly name: string,
    private readonly sendBatch: SendBatch<Item, Result>,
  ) {}

  /** Rejects with the error of the batch. `partitions` is the size of the item. */
  send(nodeId: NodeId, item: Item, partitions: number): Promise<Result> {
    const node = this.#node(nodeId);
    if (node.queued.length >= QUEUED_MAX) {
      return Promise.reject(new ApiError('NETWORK_EXCEPTION', `too many requests are queued for node ${nodeId}`));
    }
    return new Promise((resolve, reject) => {
      if (node.queued.push({ item, partitions, resolve, reject }) === 1) soon(() => this.#flush(nodeId, node));
    });
  }

  #node(nodeId: NodeId): NodeQueue<Item, Result> {
    return this.#nodes.getOrInsertComputed(nodeId, () => ({
      queued: [],
      idleConnections: Array.from({ length: CONNECTIONS_MAX }, (_, index) => `${this.name}-${index}`),
    }));
  }

  #flush(nodeId: NodeId, node: NodeQueue<Item, Result>): void {
    while (node.queued.length > 0) {
      const connectionName = node.idleConnections.pop();
      if (connectionName === undefined) return;
      void this.#send(nodeId, takeBatch(node.queued), connectionName).then(() => {
        node.idleConnections.push(connectionName);
        this.#flush(nodeId, node);
      });
    }
  }

  async #send(nodeId: NodeId, batch: readonly Queued<Item, Result>[], connectionName: string): Promise<void> {
    try {
      const items = batch.map(({ item }) => item);
      const results = await this.sendBatch(nodeId, items, connectionName);
      if (results.length !== batch.length) {
        throw new ApiError('NETWORK_EXCEPTION', `node ${nodeId} returned ${results.length} of ${batch.length} results`);
      }
      results.forEach((result, at) => batch[at]?.resolve(result));
    } catch (reason) {
      for (const { reject } of batch) reject(reason);
    }
  }
}

function takeBatch<Entry extends { readonly partitions: number }>(queued: Entry[]): readonly Entry[] {
  let [count, total] = [0, 0];
  for (const { partitions } of queued) {
    total += partitions;
    if (count > 0 && total > BATCH_PARTITIONS_MAX) break;
    count += 1;
  }
  return queued.splice(0, count);
}
