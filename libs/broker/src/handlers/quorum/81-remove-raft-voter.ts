import type { Clock, Logger, Crc32c } from '@trunkline/kernel';
import type { QuorumMetadataLog } from '@trunkline/broker-metadata';
import { RemoveRaftVoter, errorCode } from '@trunkline/kafka-protocol';
import type { BrokerConfig } from '../../config/broker-config.js';
import { handleRaftRequest } from './quorum-handler.js';
import { requireMajorityWithout } from '../../quorum/voter-liveness.js';
import { removeRaftVoterCodec } from '../../quorum/wire/voter-changes.js';
import { handler } from '../../server/handler.js';

interface Dependencies {
  readonly config: BrokerConfig;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly crc32c: Crc32c;
  readonly quorum: QuorumMetadataLog | undefined;
}

/**
 * RemoveRaftVoter (81), v0: removes a voter, identified by node and directory id (KIP-853). The last voter cannot be
 * removed, and neither can one without which the reachable voters are not a majority.
 */
export const removeRaftVoter = handler<typeof RemoveRaftVoter, Dependencies>({
  api: RemoveRaftVoter,
  handle: (request, components) => {
    const { voterId: id, voterDirectoryId: directoryId } = removeRaftVoterCodec.readRequest(request);
    requireMajorityWithout({ id, directoryId }, components);
    return handleRaftRequest(removeRaftVoterCodec, request, components);
  },
  failed: (_request, { code, detail }) => ({ throttleTimeMs: 0, errorCode: errorCode(code), errorMessage: detail }),
});
