import { quorumHandler } from '../../quorum/quorum-handler.js';
import { removeRaftVoterCodec } from '../../quorum/wire/voter-changes.js';

/**
 * RemoveRaftVoter (81), v0: removes a voter, identified by node and directory id (KIP-853). The last voter cannot be
 * removed.
 */
export const removeRaftVoter = quorumHandler(removeRaftVoterCodec, (errorCode, { detail }) => ({
  throttleTimeMs: 0,
  errorCode,
  errorMessage: detail,
}));
