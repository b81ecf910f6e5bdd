import { NoResponseError, SimClient, type SimNode } from '../broker/node.js';
import type { GroupHistory } from './history.js';
import { committedOffsets } from './raw-requests.js';

/** Polls a group's committed offsets with raw requests, and reports them to the group's history. */
export class OffsetPoller {
  /** The result of the last poll. */
  committed: readonly number[] = [];
  #isPolling = false;
  readonly #client: SimClient;

  constructor(
    private readonly node: SimNode,
    private readonly group: GroupHistory,
  ) {
    this.#client = new SimClient(node);
  }

  poll(): void {
    if (this.#isPolling || !this.node.up) return;
    this.#isPolling = true;
    const { group } = this;
    const { topic, partitions } = group.topic;
    void committedOffsets(this.#client, group.group, topic, partitions)
      .then((committed) => {
        if (committed === undefined) return;
        this.committed = committed;
        committed.forEach((offset, partition) => group.committed(partition, offset));
      })
      .catch((reason: unknown) => {
        if (!(reason instanceof NoResponseError))
          group.violation(`cannot read the committed offsets: ${String(reason)}`);
      })
      .finally(() => (this.#isPolling = false));
  }
}
