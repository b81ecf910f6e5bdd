import { ApiError, type Clock, EMPTY_BYTES, asError, byteLength, printable, sleep } from '@trunkline/kernel';
import {
  type AnyApi,
  ApiVersions,
  type ReadLimits,
  type ReceivedRequest,
  type ResponseOf,
  SaslAuthenticate,
  SaslHandshake,
  decodeRequestBody,
  decodeRequestHeader,
  encodeResponse,
  errorCode,
} from '@trunkline/kafka-protocol';
import type { Authenticator, LoginOutcome } from '../../server/authenticator.js';
import { apiKeyOf } from '../../server/routing.js';
import {
  LoginFailed,
  SMALL_REQUEST_BYTES_MAX,
  type SaslExchange,
  type SaslMechanism,
  type SaslStep,
} from './mechanism.js';

/** The SASL settings of a listener. */
export interface SaslListener {
  readonly mechanisms: ReadonlyMap<string, SaslMechanism>;
  /** connections.max.reauth.ms of a mechanism; Infinity: no limit. */
  readonly sessionMsMax: (mechanism: string) => number;
  /** connection.failed.authentication.delay.ms */
  readonly failureDelayMs: number;
  readonly timeoutMs: number;
  readonly clock: Clock;
}

/** A login in progress. After SaslHandshake v0 its messages are bare frames, without Kafka's headers. */
interface Login {
  readonly name: string;
  readonly requestBytesMax: number;
  readonly exchange: SaslExchange;
  readonly isBare: boolean;
}

type Outcome = LoginOutcome['outcome'];

const READ_LIMITS: ReadLimits = { decodedBytesMax: 64 * 1024, taggedFieldsMax: 8, unknownTagBytesMax: 1024 };
const SESSION_MS_MAX = 2 ** 53 - 1;
const NONE: Outcome = { kind: 'none' };

/**
 * The SASL state of one connection (KIP-43, KIP-152, KIP-368).
 *
 * Only ApiVersions and SaslHandshake are allowed before a login, and only its messages during it. A client may log in
 * again as the same user. After its session has expired or its user was removed, any other request closes the
 * connection.
 */
export class SaslAuthenticator implements Authenticator {
  principal: string | undefined;
  #mechanism: string | undefined;
  #login: Login | undefined;
  #expiresAtMs = Infinity;
  #isRemoved: SaslStep['isRemoved'];

  constructor(private readonly listener: SaslListener) {}

  get isAuthenticated(): boolean {
    return this.principal !== undefined;
  }

  get timeoutMs(): number {
    return this.listener.timeoutMs;
  }

  get requestBytesMax(): number {
    return this.isAuthenticated ? Infinity : (this.#login?.requestBytesMax ?? SMALL_REQUEST_BYTES_MAX);
  }

  intercepts(frame: Uint8Array): boolean {
    if (this.#login !== undefined) return true;
    if (!this.isAuthenticated) return apiKeyOf(frame) !== ApiVersions.key;
    if (this.#isRemoved?.() === true) return true;
    if (this.#expiresAtMs === Infinity) return false;
    return apiKeyOf(frame) === SaslHandshake.key || this.listener.clock.monotonicMs() > this.#expiresAtMs;
  }

  async handle(frame: Uint8Array): Promise<LoginOutcome> {
    const { clock, failureDelayMs } = this.listener;
    try {
      const result = await this.#respond(frame);
      if (result.failure !== undefined) await sleep(clock, failureDelayMs);
      return result;
    } catch (reason) {
      return closed(reason instanceof ApiError ? reason.detail : asError(reason).message);
    }
  }

  async #respond(frame: Uint8Array): Promise<LoginOutcome> {
    const login = this.#login;
    if (login !== undefined && frame.byteLength > login.requestBytesMax)
      return closed('the login request is too large');
    if (login?.isBare === true) return this.#step(login, frame, undefined);
    const received = decodeRequestHeader(frame, READ_LIMITS);
    const { api, apiVersion, body } = received;
    const expected = login === undefined ? SaslHandshake : SaslAuthenticate;
    if (api.key !== expected.key) {
      const ended = this.#isRemoved?.() === true ? 'after its user was removed' : 'after its session had expired';
      const state = this.isAuthenticated && login === undefined ? ended : 'before it had logged in';
      return closed(`the client sent ${api.name} ${state}; this listener requires SASL`);
    }
    if (apiVersion < 0 || apiVersion > expected.versions[1])
      return closed(`${api.name} v${apiVersion} is not supported`);
    if (login === undefined) return this.#handshake(received);
    return this.#step(login, decodeRequestBody(SaslAuthenticate, apiVersion, body).authBytes, received);
  }

  #handshake(received: ReceivedRequest): LoginOutcome {
    const { mechanism: name } = decodeRequestBody(SaslHandshake, received.apiVersion, received.body);
    const mechanism = this.listener.mechanisms.get(name);
    const mechanisms = [...this.listener.mechanisms.keys()];
    if (mechanism === undefined) {
      const outcome = response(SaslHandshake, received, {
        errorCode: errorCode('UNSUPPORTED_SASL_MECHANISM'),
        mechanisms,
      });
      return { outcome, failure: `the SASL mechanism ${printable(name, 40)} is not enabled` };
    }
    const isBare = received.apiVersion === 0;
    if (this.isAuthenticated && (isBare || name !== this.#mechanism)) {
      return closed('a client must log in again with SaslHandshake v1 and the same mechanism');
    }
    this.#login = { name, requestBytesMax: mechanism.requestBytesMax, exchange: mechanism.start(), isBare };
    return { outcome: response(SaslHandshake, received, { errorCode: 0, mechanisms }) };
  }

  async #step(login: Login, message: Uint8Array, received: ReceivedRequest | undefined): Promise<LoginOutcome> {
    try {
      const step = await login.exchange(message);
      const sessionLifetimeMs = step.user === undefined ? 0n : this.#complete(login, step);
      if (received === undefined) return { outcome: bareResponse(step.response) };
      const body = { errorCode: 0, errorMessage: null, authBytes: step.response, sessionLifetimeMs };
      return { outcome: response(SaslAuthenticate, received, body) };
    } catch (reason) {
      // After any other error the connection closes without a response, so that the client retries.
      if (!(reason instanceof LoginFailed)) throw reason;
      const body = {
        errorCode: errorCode('SASL_AUTHENTICATION_FAILED'),
        errorMessage: `Authentication failed: invalid credentials for SASL mechanism ${login.name}`,
        authBytes: EMPTY_BYTES,
      };
      const outcome = received === undefined ? NONE : response(SaslAuthenticate, received, body);
      return { outcome, failure: `${login.name} authentication failed: ${reason.message}` };
    }
  }

  /** Starts the session, and returns its lifetime. 0 means that it does not expire. */
  #complete({ name }: Login, { user, validForMs = Infinity, isRemoved }: SaslStep): bigint {
    const principal = `User:${user}`;
    if (this.isAuthenticated && principal !== this.principal)
      throw new LoginFailed('the user of a connection cannot change');
    const lifetimeMs = Math.max(1, Math.min(validForMs, this.listener.sessionMsMax(name)));
    this.principal = principal;
    this.#mechanism = name;
    this.#isRemoved = isRemoved;
    this.#login = undefined;
    this.#expiresAtMs = this.listener.clock.monotonicMs() + lifetimeMs;
    return lifetimeMs === Infinity ? 0n : BigInt(Math.ceil(Math.min(lifetimeMs, SESSION_MS_MAX)));
  }
}

function closed(failure: string): LoginOutcome {
  return { outcome: NONE, failure };
}

function response<A extends AnyApi>(
  api: A,
  { apiVersion, correlationId }: ReceivedRequest,
  body: ResponseOf<A>,
): Outcome {
  const chunks = encodeResponse(api, apiVersion, correlationId, body);
  return { kind: 'response', chunks, bytes: byteLength(chunks) };
}

function bareResponse(bytes: Uint8Array): Outcome {
  const frame = new Uint8Array(4 + bytes.byteLength);
  new DataView(frame.buffer).setInt32(0, bytes.byteLength);
  frame.set(bytes, 4);
  return { kind: 'response', chunks: [frame], bytes: frame.byteLength };
}
