/** The result of one step of a SASL exchange on the server. */
export interface SaslStep {
  /** The bytes for the client. */
  readonly response: Uint8Array;
  /** Set once the client has proved who it is. */
  readonly user?: string;
  /** How much longer the client's credential is valid. Default: no limit. */
  readonly validForMs?: number;
  /** Whether the user has been removed since the login, which ends the session. Default: never. */
  readonly isRemoved?: () => boolean;
}

/** One login. It is called with each message of the client, and rejects with a {@link LoginFailed}. */
export type SaslExchange = (message: Uint8Array) => Promise<SaslStep>;

/** The server side of a SASL mechanism on one listener. */
export interface SaslMechanism {
  /** The size limit of a request during the exchange. */
  readonly requestBytesMax: number;
  start(): SaslExchange;
  problems?(): readonly string[];
  close?(): void;
}

/** The client's credentials are rejected. The message is for the log and has no secrets; the client is told less. */
export class LoginFailed extends Error {
  override readonly name = 'LoginFailed';
}

/** Enough for a client id, a user name and a password. */
export const SMALL_REQUEST_BYTES_MAX = 8 * 1024;

/** Decodes a name in which commas and equal signs are escaped (RFC 5802). */
export function unescapeName(name: string): string {
  if (/=(?!2C|3D)/.test(name)) throw new LoginFailed('a name has an invalid escape');
  return name.replace(/=2C|=3D/g, (escape) => (escape === '=2C' ? ',' : '='));
}

/** A client may name an identity to act as, but only its own. */
export function requireOwnIdentity(authorizationId: string, user: string): void {
  if (authorizationId !== '' && authorizationId !== user)
    throw new LoginFailed('the client asked to act as another user');
}
