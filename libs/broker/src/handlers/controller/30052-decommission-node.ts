import { ApiError, nodeId } from '@trunkline/kernel';
import type { MetadataManager, QuorumMetadataLog } from '@trunkline/broker-metadata';
import { DECOMMISSION_STAGES, DECOMMISSION_STEPS, DecommissionNode } from '@trunkline/kafka-protocol';
import type { BrokerConfig } from '../../config/broker-config.js';
import { handler } from '../../server/handler.js';
import { adminError } from '../admin-error.js';

interface Dependencies {
  readonly config: BrokerConfig;
  readonly metadata: MetadataManager;
  readonly quorum: QuorumMetadataLog | undefined;
}

/** DecommissionNode (30052), Trunkline's extension. A step that is not safe or not due gets POLICY_VIOLATION. */
export const decommissionNode = handler<typeof DecommissionNode, Dependencies>({
  api: DecommissionNode,
  async handle(request, { config, metadata, quorum }) {
    const step = DECOMMISSION_STEPS[request.step];
    if (step === undefined) throw new ApiError('INVALID_REQUEST', `There is no decommission step ${request.step}`);
    if (request.nodeId < 0) throw new ApiError('INVALID_REQUEST', `${request.nodeId} is not a node id`);
    const { stage, topics } = await metadata.submit(({ decommissions }) => {
      const voters = quorum?.status.voters.map(({ id }) => id) ?? [config.nodeId];
      return decommissions.step(nodeId(request.nodeId), step, voters);
    });
    return { ...adminError(undefined), stage: DECOMMISSION_STAGES.indexOf(stage), topics };
  },
  failed: (_request, error) => ({ ...adminError(error), stage: 0, topics: [] }),
});
