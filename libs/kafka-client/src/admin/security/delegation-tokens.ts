import {
  CreateDelegationToken,
  DescribeDelegationToken,
  ExpireDelegationToken,
  RenewDelegationToken,
} from '@trunkline/kafka-protocol';
import type { Target } from '../../cluster/cluster.js';
import { KafkaError } from '../../error.js';
import { type CallOptions, requireInteger } from '../admin-options.js';
import { type AdminScope, AdminCall } from '../core/admin-call.js';
import { toSafeInteger } from '../core/numbers.js';
import { executeOne } from '../core/execute.js';
import { toAnyBroker, toController } from '../core/routes.js';

/** A principal such as `User:alice`, split into type and name. */
export interface Principal {
  readonly type: string;
  readonly name: string;
}

export interface DelegationToken {
  readonly tokenId: string;
  /** The secret used to log in with the token and to renew it. */
  readonly hmac: Uint8Array;
  readonly owner: Principal;
  /** The principal that requested the token. Undefined before Kafka 3.3. */
  readonly requester: Principal | undefined;
  /** Epoch milliseconds, like all times in this type. */
  readonly issuedMs: number;
  readonly expiresMs: number;
  /** The token cannot be renewed beyond this time. */
  readonly expiresLatestMs: number;
  readonly renewers: readonly Principal[];
}

export interface CreateTokenOptions extends CallOptions {
  /** Principals that may renew the token besides its owner. Default: none. */
  readonly renewers?: readonly Principal[];
  /** Default: the broker's `delegation.token.max.lifetime.ms`. */
  readonly maxLifetimeMs?: number;
  /** Creates the token on behalf of this principal. Requires Kafka 3.3. Default: the caller. */
  readonly owner?: Principal;
}

const WITH_OWNER = 3;
const LONGEST_MS = Number.MAX_SAFE_INTEGER;

/**
 * Manages delegation tokens (KIP-48), which are expiring SCRAM credentials. Calls fail with
 * DELEGATION_TOKEN_AUTH_DISABLED if the brokers have tokens disabled.
 */
export class AdminDelegationTokens {
  readonly #scope: AdminScope;

  constructor(scope: AdminScope) {
    this.#scope = scope;
  }

  /** Creates a token. A request that may have succeeded is not retried, because that would create a second token. */
  async create(options: CreateTokenOptions = {}): Promise<DelegationToken> {
    const call = new AdminCall(this.#scope, options);
    const { owner, renewers = [], maxLifetimeMs } = options;
    if (maxLifetimeMs !== undefined) requireInteger(maxLifetimeMs, 'maxLifetimeMs', 1, LONGEST_MS);
    const send = async (target: Target): Promise<DelegationToken> => {
      const { version, body } = await call.request(
        target,
        CreateDelegationToken,
        (negotiated) => ({
          ...(negotiated >= WITH_OWNER && {
            ownerPrincipalType: owner?.type ?? null,
            ownerPrincipalName: owner?.name ?? null,
          }),
          renewers: renewers.map(principalOnWire),
          maxLifetimeMs: maxLifetimeMs ?? -1,
        }),
        { versionMin: owner === undefined ? 1 : WITH_OWNER },
      );
      KafkaError.check(body.errorCode, 'a delegation token');
      const { issueTimestampMs, expiryTimestampMs, maxTimestampMs } = body;
      return tokenOf(version, {
        ...body,
        issueTimestamp: issueTimestampMs,
        expiryTimestamp: expiryTimestampMs,
        maxTimestamp: maxTimestampMs,
        renewers: renewers.map(principalOnWire),
      });
    };
    return executeOne(call, 'a delegation token', toController(call), send, { idempotent: false });
  }

  /** Renews a token, by default for the broker's renewal period. Returns the new expiry in epoch milliseconds. */
  async renew(hmac: Uint8Array, options: CallOptions & { readonly renewPeriodMs?: number } = {}): Promise<number> {
    const call = new AdminCall(this.#scope, options);
    return executeOne(call, 'the delegation token', toController(call), async (target) => {
      const { body } = await call.request(target, RenewDelegationToken, {
        hmac,
        renewPeriodMs: options.renewPeriodMs ?? -1,
      });
      KafkaError.check(body.errorCode, 'the delegation token');
      return toSafeInteger(body.expiryTimestampMs, 'the token expiry time');
    });
  }

  /** Expires a token, by default immediately. Returns the expiry in epoch milliseconds. */
  async expire(hmac: Uint8Array, options: CallOptions & { readonly expiryPeriodMs?: number } = {}): Promise<number> {
    const call = new AdminCall(this.#scope, options);
    return executeOne(call, 'the delegation token', toController(call), async (target) => {
      const request = { hmac, expiryTimePeriodMs: options.expiryPeriodMs ?? -1 };
      const { body } = await call.request(target, ExpireDelegationToken, request);
      KafkaError.check(body.errorCode, 'the delegation token');
      return toSafeInteger(body.expiryTimestampMs, 'the token expiry time');
    });
  }

  /** Returns the tokens that the caller may see, optionally only those of the given owners. */
  async describe(owners?: readonly Principal[], options: CallOptions = {}): Promise<readonly DelegationToken[]> {
    const call = new AdminCall(this.#scope, options);
    return executeOne(call, 'delegation tokens', toAnyBroker, async (target) => {
      const request = { owners: owners?.map(principalOnWire) ?? null };
      const { version, body } = await call.request(target, DescribeDelegationToken, request);
      KafkaError.check(body.errorCode, 'delegation tokens');
      return body.tokens.map((token) => tokenOf(version, token));
    });
  }
}

interface WirePrincipal {
  readonly principalType: string;
  readonly principalName: string;
}

interface WireToken extends WirePrincipal {
  readonly tokenRequesterPrincipalType: string;
  readonly tokenRequesterPrincipalName: string;
  readonly issueTimestamp: bigint;
  readonly expiryTimestamp: bigint;
  readonly maxTimestamp: bigint;
  readonly tokenId: string;
  readonly hmac: Uint8Array;
  readonly renewers: readonly WirePrincipal[];
}

function principalOnWire({ type, name }: Principal): WirePrincipal {
  return { principalType: type, principalName: name };
}

function tokenOf(version: number, token: WireToken): DelegationToken {
  return {
    tokenId: token.tokenId,
    hmac: new Uint8Array(token.hmac), // Copied, because a view would keep the whole response frame alive.
    owner: { type: token.principalType, name: token.principalName },
    requester:
      version < WITH_OWNER
        ? undefined
        : { type: token.tokenRequesterPrincipalType, name: token.tokenRequesterPrincipalName },
    issuedMs: toSafeInteger(token.issueTimestamp, 'the token issue time'),
    expiresMs: toSafeInteger(token.expiryTimestamp, 'the token expiry time'),
    expiresLatestMs: toSafeInteger(token.maxTimestamp, "the token's maximum expiry time"),
    renewers: token.renewers.map(({ principalType, principalName }) => ({ type: principalType, name: principalName })),
  };
}
