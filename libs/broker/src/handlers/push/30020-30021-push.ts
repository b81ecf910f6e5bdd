import { ApiError } from '@trunkline/kernel';
import { OpenPush, PushControl, errorCode } from '@trunkline/kafka-protocol';
import type { BrokerConfig } from '../../config/broker-config.js';
import { CLOSE_CONNECTION, NO_RESPONSE, handler } from '../../server/handler.js';
import { SUBSCRIPTIONS_MAX } from '../../server/push/push-session.js';

interface Dependencies {
  readonly config: BrokerConfig;
}

export const PUSH_SETTING = 'trunkline.push.enable';

/** OpenPush (30020): switches the connection to push mode, once. */
export const openPush = handler<typeof OpenPush, Dependencies>({
  api: OpenPush,
  handle({ windowBytes }, { config }, { push }) {
    if (push === undefined || !config.flag(PUSH_SETTING)) {
      throw new ApiError('UNSUPPORTED_VERSION', `push mode is not available; see ${PUSH_SETTING}`);
    }
    if (push.isOpen) throw new ApiError('INVALID_REQUEST', 'the connection is already in push mode');
    if (windowBytes <= 0) throw new ApiError('INVALID_REQUEST', `the window must be positive, got ${windowBytes}`);
    push.open(windowBytes);
    return { errorCode: 0, maxSubscriptions: SUBSCRIPTIONS_MAX };
  },
  failed: (_request, error) => ({ errorCode: errorCode(error.code), maxSubscriptions: 0 }),
});

/**
 * PushControl (30021): returns credit to a subscription, or stops it. An unknown id is ignored, because the subscription
 * may have just ended. Invalid use closes the connection, since there is no response to carry an error.
 */
export const pushControl = handler({
  api: PushControl,
  handle({ subscriptionId, creditBytes, stop }, _components, { push }) {
    if (push?.isOpen !== true || creditBytes < 0) return CLOSE_CONNECTION;
    if (stop) push.stop(subscriptionId);
    else push.addCredit(subscriptionId, creditBytes);
    return NO_RESPONSE;
  },
  failed: () => CLOSE_CONNECTION,
});
