import { ApiError, type NodeId, soon } from '@trunkline/kernel';
import { type AddPartitionsRequest, transactionPartitions } from '@trunkline/broker-coordinator';
import { AddPartitionsToTxn, errorName } from '@trunkline/kafka-protocol';
import type { PeerResponse, Peers } from '../peers/peers.js';
import { PeerBatcher } from './peer-batcher.js';
import type { TransactionCoordinator } from './transaction-coordinator.js';
import type { TransactionVerifier, TransactionalWrite } from '../replica/transactions/transaction-verifier.js';

interface PendingWrite {
  readonly write: TransactionalWrite;
  readonly resolve: () => void;
  readonly reject: (reason: unknown) => void;
}

/** The writes of one producer in one tick. */
type WriteGroup = [PendingWrite, ...PendingWrite[]];

interface RemoteRequest {
  readonly transactionalId: string;
  readonly request: AddPartitionsRequest;
}

type RemoteResult = PeerResponse<typeof AddPartitionsToTxn>['resultsByTransaction'][number];

/** Returns the error of a partition, or undefined if it is in the transaction. */
type Verdicts = (topic: string, partition: number) => ApiError | undefined;

/** Longer than the coordinator's wait for a completion and for its own log. */
const REQUEST_TIMEOUT_MS = 8_000;

const PRODUCER_ERRORS: ReadonlyMap<string, string> = new Map([
  ['PRODUCER_FENCED', 'INVALID_PRODUCER_EPOCH'],
  // The coordinator's metadata lags behind that of this node, which hosts the partition.
  ['UNKNOWN_TOPIC_OR_PARTITION', 'COORDINATOR_NOT_AVAILABLE'],
  ['OPERATION_NOT_ATTEMPTED', 'COORDINATOR_NOT_AVAILABLE'],
  ['REQUEST_TIMED_OUT', 'NETWORK_EXCEPTION'],
  ['THROTTLING_QUOTA_EXCEEDED', 'NETWORK_EXCEPTION'],
  ['UNSUPPORTED_VERSION', 'COORDINATOR_NOT_AVAILABLE'],
]);

/** Verifies writes with their coordinator: in process on this node, and in batched AddPartitionsToTxn on others. */
export class CoordinatorVerifier implements TransactionVerifier {
  readonly #remote = new PeerBatcher<RemoteRequest, RemoteResult>('verify', (...batch) => this.#request(...batch));
  #groups = new Map<string, WriteGroup>();

  constructor(
    private readonly nodeId: NodeId,
    private readonly coordinator: Pick<TransactionCoordinator, 'leaderOf' | 'submit'>,
    private readonly peers: Peers,
  ) {}

  verify(write: TransactionalWrite): Promise<void> {
    return new Promise((resolve, reject) => {
      if (this.#groups.size === 0) soon(() => this.#flush());
      const key = `${write.producerId}/${write.producerEpoch}/${write.verifyOnly}/${write.transactionalId}`;
      const group = this.#groups.get(key);
      if (group === undefined) this.#groups.set(key, [{ write, resolve, reject }]);
      else group.push({ write, resolve, reject });
    });
  }

  #flush(): void {
    const groups = this.#groups;
    this.#groups = new Map();
    for (const group of groups.values()) void this.#settle(group);
  }

  async #settle(group: WriteGroup): Promise<void> {
    try {
      const errorOf = await this.#verdicts(group);
      for (const { write, resolve, reject } of group) {
        const error = errorOf(write.topic, write.partition);
        if (error === undefined) resolve();
        else reject(forProducer(error));
      }
    } catch (reason) {
      for (const { reject } of group) reject(reason instanceof ApiError ? forProducer(reason) : reason);
    }
  }

  async #verdicts(group: WriteGroup): Promise<Verdicts> {
    const { transactionalId, producerId, producerEpoch, verifyOnly } = group[0].write;
    const partitions = transactionPartitions(group.map(({ write }) => [write.topic, [write.partition]]));
    const request: AddPartitionsRequest = { kind: 'add', producerId, producerEpoch, partitions, verifyOnly };
    const leader = this.coordinator.leaderOf(transactionalId);
    if (leader === undefined) throw new ApiError('COORDINATOR_NOT_AVAILABLE', 'the transaction has no coordinator');
    if (leader !== this.nodeId)
      return verdictsOf(await this.#remote.send(leader, { transactionalId, request }, group.length));
    const { partitions: held } = await this.coordinator.submit(transactionalId, request);
    return (topic, partition) =>
      held.get(topic)?.has(partition) === true
        ? undefined
        : new ApiError('TRANSACTION_ABORTABLE', `${topic}-${partition} was not added to the transaction`);
  }

  async #request(
    nodeId: NodeId,
    requests: readonly RemoteRequest[],
    connectionName: string,
  ): Promise<readonly RemoteResult[]> {
    const transactions = requests.map(({ transactionalId, request }) => ({
      transactionalId,
      producerId: request.producerId,
      producerEpoch: request.producerEpoch,
      verifyOnly: request.verifyOnly,
      topics: [...request.partitions].map(([name, indexes]) => ({ name, partitions: [...indexes] })),
    }));
    const timing = { timeoutMs: REQUEST_TIMEOUT_MS, connectionName };
    const response = await this.peers.request(nodeId, AddPartitionsToTxn, { transactions }, timing);
    if (response.errorCode !== 0) throw new ApiError(errorName(response.errorCode), `from node ${nodeId}`);
    return response.resultsByTransaction;
  }
}

function verdictsOf({ topicResults }: RemoteResult): Verdicts {
  const codes = new Map<string, number>();
  for (const { name, resultsByPartition } of topicResults) {
    for (const result of resultsByPartition) codes.set(`${name}-${result.partitionIndex}`, result.partitionErrorCode);
  }
  return (topic, partition) => {
    const code = codes.get(`${topic}-${partition}`) ?? -1;
    return code === 0 ? undefined : new ApiError(errorName(code), 'from the transaction coordinator');
  };
}

function forProducer(error: ApiError): ApiError {
  const code = PRODUCER_ERRORS.get(error.code);
  return code === undefined ? error : new ApiError(code, error.detail, { cause: error });
}
