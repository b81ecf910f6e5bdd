import { KafkaError } from '@trunkline/kafka-client';
import { DECOMMISSION_STAGES, DECOMMISSION_STEPS, DecommissionNode } from '@trunkline/kafka-protocol';
import type { Operation } from './operation.js';

type Step = (typeof DECOMMISSION_STEPS)[number];

export interface DecommissionStatus {
  readonly stage: (typeof DECOMMISSION_STAGES)[number];
  /** The topics with a replica on the node, including those that the login may not describe. */
  readonly topics: readonly string[];
}

const REQUEST_TIMEOUT_MS = 10_000;

/**
 * Sends a step of a decommission to the active controller, and retries it through an election. Resolves with undefined
 * if the controller does not know the request, as on Apache Kafka.
 */
export async function requestStep(
  operation: Operation,
  nodeId: number,
  step: Step,
): Promise<DecommissionStatus | undefined> {
  const deadlineMs = performance.now() + operation.session.timeoutMs;
  for (; ; await operation.nextPoll()) {
    try {
      return await send(operation, nodeId, step);
    } catch (reason) {
      if (!(reason instanceof KafkaError)) throw reason;
      if (['UNSUPPORTED_BROKER', 'UNSUPPORTED_VERSION'].includes(reason.code)) return undefined;
      if (!reason.retriable || performance.now() >= deadlineMs) throw reason;
    }
  }
}

async function send({ session }: Operation, nodeId: number, step: Step): Promise<DecommissionStatus> {
  const { cluster } = await session.client();
  const { body } = await cluster.request(
    { kind: 'anyone' },
    DecommissionNode,
    { nodeId, step: DECOMMISSION_STEPS.indexOf(step) },
    { timeoutMs: REQUEST_TIMEOUT_MS, signal: session.signal },
  );
  KafkaError.check(body.errorCode, 'decommission', body.errorMessage);
  return { stage: DECOMMISSION_STAGES[body.stage]!, topics: body.topics };
}
