import { ApiError, type NodeId, asError } from '@trunkline/kernel';
import { transactionPartitions } from '@trunkline/broker-coordinator';
import type { MetadataManager } from '@trunkline/broker-metadata';
import { WriteTxnMarkers, errorName } from '@trunkline/kafka-protocol';
import type { PeerResponse, Peers } from '../peers/peers.js';
import { PeerBatcher } from './peer-batcher.js';

/** The outcome of a transaction, as its partitions store it. */
export interface OutgoingMarker {
  readonly producerId: bigint;
  readonly producerEpoch: number;
  readonly type: 'COMMIT' | 'ABORT';
  readonly coordinatorEpoch: number;
  readonly transactionVersion: number;
}

export interface MarkerTarget {
  readonly topic: string;
  readonly partition: number;
}

/** A partition whose marker must be sent again. */
export interface MarkerFailure extends MarkerTarget {
  readonly reason: string;
}

export interface MarkerSenderOptions {
  readonly nodeId: NodeId;
  readonly metadata: Pick<MetadataManager, 'image'>;
  readonly peers: Peers;
  /** Writes to a partition that this node leads, and resolves when the marker is committed. */
  readonly writeLocal: (marker: OutgoingMarker, topic: string, partition: number) => Promise<void>;
}

interface RemoteWrite {
  readonly marker: OutgoingMarker;
  readonly targets: readonly MarkerTarget[];
}

type RemoteResult = PeerResponse<typeof WriteTxnMarkers>['markers'][number];

const REQUEST_TIMEOUT_MS = 10_000;
const TARGETS_PER_WRITE_MAX = 2_000;

/** The partition has seen a later epoch of the producer, so the transaction has already ended there. */
const ALREADY_ENDED = 'INVALID_PRODUCER_EPOCH';

/** Delivers markers to partition leaders: in process on this node, and in batched WriteTxnMarkers requests to others. */
export class MarkerSender {
  readonly #remote = new PeerBatcher<RemoteWrite, RemoteResult>('markers', (...batch) => this.#request(...batch));

  constructor(private readonly options: MarkerSenderOptions) {}

  /** Makes one attempt for each partition, and returns the failures. Deleted topics are skipped. Never rejects. */
  async send(marker: OutgoingMarker, targets: readonly MarkerTarget[]): Promise<readonly MarkerFailure[]> {
    const { metadata, nodeId } = this.options;
    const failures: MarkerFailure[] = [];
    const writes: Promise<void>[] = [];
    const byLeader = new Map<NodeId, MarkerTarget[]>();
    for (const target of targets) {
      const leader = metadata.image.topics.byName(target.topic)?.partitions[target.partition]?.leader;
      if (leader === undefined) continue;
      if (leader === nodeId) writes.push(this.#writeLocal(marker, target, failures));
      else if (leader < 0) failures.push({ ...target, reason: 'the partition has no leader' });
      else byLeader.getOrInsert(leader, []).push(target);
    }
    for (const [leader, led] of byLeader) {
      for (let at = 0; at < led.length; at += TARGETS_PER_WRITE_MAX) {
        writes.push(
          this.#writeRemote(leader, { marker, targets: led.slice(at, at + TARGETS_PER_WRITE_MAX) }, failures),
        );
      }
    }
    await Promise.all(writes);
    return failures;
  }

  async #writeLocal(marker: OutgoingMarker, target: MarkerTarget, failures: MarkerFailure[]): Promise<void> {
    try {
      await this.options.writeLocal(marker, target.topic, target.partition);
    } catch (reason) {
      if (reason instanceof ApiError && reason.code === ALREADY_ENDED) return;
      failures.push({ ...target, reason: asError(reason).message });
    }
  }

  async #writeRemote(leader: NodeId, write: RemoteWrite, failures: MarkerFailure[]): Promise<void> {
    try {
      const { topics } = await this.#remote.send(leader, write, write.targets.length);
      const codes = new Map<string, number>();
      for (const { name, partitions } of topics) {
        for (const { partitionIndex, errorCode } of partitions) codes.set(`${name}-${partitionIndex}`, errorCode);
      }
      for (const target of write.targets) {
        const code = codes.get(`${target.topic}-${target.partition}`) ?? -1;
        if (code === 0 || errorName(code) === ALREADY_ENDED) continue;
        failures.push({ ...target, reason: `node ${leader} responded with ${errorName(code)}` });
      }
    } catch (reason) {
      for (const target of write.targets) failures.push({ ...target, reason: asError(reason).message });
    }
  }

  async #request(
    nodeId: NodeId,
    writes: readonly RemoteWrite[],
    connectionName: string,
  ): Promise<readonly RemoteResult[]> {
    const markers = writes.map(({ marker, targets }) => {
      const byTopic = transactionPartitions(targets.map(({ topic, partition }) => [topic, [partition]]));
      return {
        producerId: marker.producerId,
        producerEpoch: marker.producerEpoch,
        transactionResult: marker.type === 'COMMIT',
        topics: [...byTopic].map(([name, indexes]) => ({ name, partitionIndexes: [...indexes] })),
        coordinatorEpoch: marker.coordinatorEpoch,
        transactionVersion: marker.transactionVersion,
      };
    });
    const timing = { timeoutMs: REQUEST_TIMEOUT_MS, connectionName };
    return (await this.options.peers.request(nodeId, WriteTxnMarkers, { markers }, timing)).markers;
  }
}
