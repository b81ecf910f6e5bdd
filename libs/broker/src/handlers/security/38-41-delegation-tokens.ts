import { ApiError, EMPTY_BYTES } from '@trunkline/kernel';
import {
  CreateDelegationToken,
  DescribeDelegationToken,
  ExpireDelegationToken,
  RenewDelegationToken,
  errorCode,
} from '@trunkline/kafka-protocol';
import { principalOf } from '../../security/authentication/principal.js';
import { type AnyHandler, handler } from '../../server/handler.js';
import type { RequestContext } from '../../server/request-context.js';

function rejectTokens(_request: unknown, _components: unknown, { principal }: RequestContext): never {
  if (principal === undefined) throw new ApiError('DELEGATION_TOKEN_REQUEST_NOT_ALLOWED', 'The client is anonymous');
  throw new ApiError('DELEGATION_TOKEN_AUTH_DISABLED', 'Delegation tokens are not supported');
}

function failedExpiry(
  _request: unknown,
  error: ApiError,
): { errorCode: number; expiryTimestampMs: bigint; throttleTimeMs: 0 } {
  return { errorCode: errorCode(error.code), expiryTimestampMs: -1n, throttleTimeMs: 0 };
}

/** The delegation token APIs (38 to 41). They fail as on a Kafka broker that has no `delegation.token.secret.key`. */
export const delegationTokenHandlers: readonly AnyHandler<unknown>[] = [
  handler<typeof CreateDelegationToken>({
    api: CreateDelegationToken,
    handle: rejectTokens,
    failed: ({ ownerPrincipalType, ownerPrincipalName }, error, context) => {
      const requester = principalOf(context).slice('User:'.length);
      return {
        errorCode: errorCode(error.code),
        principalType: ownerPrincipalName ? (ownerPrincipalType ?? '') : 'User',
        principalName: ownerPrincipalName || requester,
        ...(context.apiVersion >= 3 && { tokenRequesterPrincipalType: 'User', tokenRequesterPrincipalName: requester }),
        issueTimestampMs: -1n,
        expiryTimestampMs: -1n,
        maxTimestampMs: -1n,
        tokenId: '',
        hmac: EMPTY_BYTES,
        throttleTimeMs: 0,
      };
    },
  }),
  handler<typeof RenewDelegationToken>({ api: RenewDelegationToken, handle: rejectTokens, failed: failedExpiry }),
  handler<typeof ExpireDelegationToken>({ api: ExpireDelegationToken, handle: rejectTokens, failed: failedExpiry }),
  handler<typeof DescribeDelegationToken>({
    api: DescribeDelegationToken,
    handle: rejectTokens,
    failed: (_request, error) => ({ errorCode: errorCode(error.code), tokens: [], throttleTimeMs: 0 }),
  }),
];
