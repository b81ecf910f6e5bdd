import { type Clock, type NodeId, sleep } from '@trunkline/kernel';
import type { LogIdentity } from '@trunkline/broker-log';
import { RESERVED_DIRECTORIES } from '@trunkline/broker-metadata';
import { AssignReplicasToDirs, errorName } from '@trunkline/kafka-protocol';
import { StartFault } from '../../core/start-fault.js';
import { ASSIGNMENTS_MAX, directoriesOf } from '../../directories/directory-assignments.js';
import type { ControllerChannel } from '../../peers/controller-channel.js';

export interface LostReplicaReport {
  readonly nodeId: NodeId;
  readonly brokerEpoch: bigint;
  readonly controller: ControllerChannel;
  readonly clock: Clock;
  readonly timeoutMs: number;
  readonly isClosing: () => boolean;
}

const REQUEST_TIMEOUT_MS = 5_000;
const RETRY_MS = 100;

/**
 * Reports replicas to the controller as being in the directory `lost`, so that no election trusts them until they are
 * in sync again. The broker must stay fenced until this resolves. Rejects with a {@link StartFault} on timeout.
 */
export async function reportLostReplicas(report: LostReplicaReport, replicas: readonly LogIdentity[]): Promise<void> {
  const { nodeId: brokerId, brokerEpoch, controller, clock, timeoutMs } = report;
  const deadlineMs = clock.monotonicMs() + timeoutMs;
  const waiting = replicas.map(({ topicId, partition }) => ({
    topicId,
    partitionIndex: partition,
    directory: RESERVED_DIRECTORIES.lost,
  }));
  while (waiting.length > 0) {
    const request = { brokerId, brokerEpoch, directories: directoriesOf(waiting.slice(0, ASSIGNMENTS_MAX)) };
    const outcome = await controller.request(AssignReplicasToDirs, request, REQUEST_TIMEOUT_MS).then(
      ({ errorCode }) => errorName(errorCode),
      (reason: unknown) => String(reason),
    );
    if (outcome === 'NONE') waiting.splice(0, ASSIGNMENTS_MAX);
    else if (clock.monotonicMs() < deadlineMs && !report.isClosing()) await sleep(clock, RETRY_MS);
    else throw new StartFault(`broker ${brokerId} could not report its damaged replicas to the controller: ${outcome}`);
  }
}
