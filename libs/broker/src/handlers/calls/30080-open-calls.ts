import { CALL_LIMITS } from '@trunkline/call-router';
import { ApiError } from '@trunkline/kernel';
import type { QuorumMetadataLog } from '@trunkline/broker-metadata';
import { OpenCalls, errorCode } from '@trunkline/kafka-protocol';
import { CallSession, type CallSessionDependencies } from '../../calls/call-session.js';
import type { BrokerConfig } from '../../config/broker-config.js';
import { handler } from '../../server/handler.js';
import { PUSH_SETTING } from '../push/30020-30021-push.js';

interface Dependencies extends CallSessionDependencies {
  readonly config: BrokerConfig;
  readonly quorum: QuorumMetadataLog | undefined;
}

/** OpenCalls (30080): starts the call session of the connection. Each repetition is a heartbeat. */
export const openCalls = handler<typeof OpenCalls, Dependencies>({
  api: OpenCalls,
  handle({ linkId }, components, context) {
    const { config, quorum } = components;
    const { calls: channel } = context;
    if (channel === undefined || context.push?.isOpen === true || !config.flag(PUSH_SETTING)) {
      throw new ApiError('UNSUPPORTED_VERSION', `calls are not routed on this connection; see ${PUSH_SETTING}`);
    }
    if (linkId === '' || linkId.length > CALL_LIMITS.idLengthMax) {
      throw new ApiError('INVALID_REQUEST', `the link id must have 1 to ${CALL_LIMITS.idLengthMax} characters`);
    }
    channel.session ??= new CallSession(linkId, channel.transport, context, components);
    if (channel.session.linkId !== linkId) throw new ApiError('INVALID_REQUEST', 'the link id cannot change');
    channel.session.heard();
    const maxBatchBytes = Math.min(config.limits.requestBytesMax, 2 ** 31 - 1);
    return { errorCode: 0, errorMessage: null, maxBatchBytes, isMetadataStale: quorum?.status.hasQuorum === false };
  },
  failed: (_request, { code, detail }) => ({
    errorCode: errorCode(code),
    errorMessage: detail,
    maxBatchBytes: 0,
    isMetadataStale: false,
  }),
});
