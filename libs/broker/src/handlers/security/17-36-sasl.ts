import { ApiError, EMPTY_BYTES } from '@trunkline/kernel';
import { SaslAuthenticate, SaslHandshake, errorCode } from '@trunkline/kafka-protocol';
import { handler } from '../../server/handler.js';

// A login is handled by the connection's authenticator. These handlers see only the requests that are not part of one.

function rejectLogin(): never {
  throw new ApiError('ILLEGAL_SASL_STATE', 'This listener does not use SASL, or the client has already logged in');
}

/** SaslHandshake (17), v0 and v1. */
export const saslHandshake = handler<typeof SaslHandshake>({
  api: SaslHandshake,
  early: true,
  handle: rejectLogin,
  failed: (_request, error) => ({ errorCode: errorCode(error.code), mechanisms: [] }),
});

/** SaslAuthenticate (36), v0 to v2. */
export const saslAuthenticate = handler<typeof SaslAuthenticate>({
  api: SaslAuthenticate,
  handle: rejectLogin,
  failed: (_request, error) => ({
    errorCode: errorCode(error.code),
    errorMessage: error.detail,
    authBytes: EMPTY_BYTES,
  }),
});
