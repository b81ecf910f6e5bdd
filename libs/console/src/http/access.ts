import { createHash, createHmac, randomBytes, timingSafeEqual } from 'node:crypto';
import type { IncomingMessage } from 'node:http';
import { isIP } from 'node:net';
import { TrunklineError } from '@trunkline/bus';
import { printable } from '@trunkline/kernel';
import { HttpError } from '../core/route.js';

const TOKEN_FORMAT = /^[\x21-\x7e]{16,512}$/;

export function randomToken(): string {
  return randomBytes(24).toString('base64url');
}

/** Checks the token of a request: a bearer token, or the cookie that a login has set. */
export class TokenCheck {
  /** The cookie is derived from the token, so that the browser does not store the token itself. */
  readonly #session: string;

  constructor(private readonly token: string) {
    if (typeof token !== 'string' || !TOKEN_FORMAT.test(token)) {
      throw new TrunklineError('MISUSE', "the console's token must have 16 to 512 ASCII characters and no spaces");
    }
    this.#session = createHmac('sha256', token).update('trunkline console session').digest('base64url');
  }

  /** Returns a `Set-Cookie` value if `token` is correct. */
  logIn(token: unknown, request: IncomingMessage, mountPath: string): string | undefined {
    if (typeof token !== 'string' || !isEqual(token, this.token)) return undefined;
    const isSecure = 'encrypted' in request.socket || request.headers['x-forwarded-proto'] === 'https';
    // A narrower path would be wrong behind a proxy that adds a prefix.
    return `${cookieName(request, mountPath)}=${this.#session}; Path=/; HttpOnly; SameSite=Strict${isSecure ? '; Secure' : ''}`;
  }

  accepts(request: IncomingMessage, mountPath: string): boolean {
    const bearer = /^Bearer +(\S+)$/i.exec(request.headers.authorization ?? '')?.[1];
    if (bearer !== undefined && isEqual(bearer, this.token)) return true;
    const expected = `${cookieName(request, mountPath)}=${this.#session}`;
    return request.headers.cookie?.split(';').some((cookie) => isEqual(cookie.trim(), expected)) ?? false;
  }

  require(request: IncomingMessage, mountPath: string): void {
    if (this.accepts(request, mountPath)) return;
    throw new HttpError(401, "Open the console's login link, or send its token as Authorization: Bearer <token>.");
  }
}

/** Browsers share cookies between the ports of a host, so each console needs a name of its own. */
function cookieName({ headers }: IncomingMessage, mountPath: string): string {
  return `trunkline_console_${headers.host}${mountPath}`.replaceAll(/\W/g, '_');
}

/** Takes the same time wherever the strings differ. */
function isEqual(left: string, right: string): boolean {
  const digest = (text: string): Buffer => createHash('sha256').update(text).digest();
  return timingSafeEqual(digest(left), digest(right));
}

/** Rejects requests that another site makes through the user's browser. */
export class SiteCheck {
  readonly #allowedHosts: ReadonlySet<string>;

  /** @param option The name of the setting that allows a host, for the error message. */
  constructor(
    allowedHosts: readonly string[],
    private readonly option: string,
  ) {
    const invalid = allowedHosts.find((host) => !/^[\w.-]+$/.test(host));
    if (invalid !== undefined) {
      throw new TrunklineError('MISUSE', `${option} takes host names without a scheme or port, got "${invalid}"`);
    }
    this.#allowedHosts = new Set(allowedHosts.map((host) => host.toLowerCase()));
  }

  /** Prevents DNS rebinding. That attack needs a name, so every IP address is accepted. */
  requireHost({ headers }: IncomingMessage): void {
    const name = (headers.host ?? '').replace(/:\d+$/, '').toLowerCase();
    if (this.#isAllowed(name)) return;
    throw new HttpError(403, `The console does not serve the host "${printable(name)}". Add it with ${this.option}.`);
  }

  requireSameOrigin({ headers }: IncomingMessage): void {
    const { origin, host = '', 'sec-fetch-site': site = 'none' } = headers;
    if ((site === 'none' || site === 'same-origin') && (origin === undefined || this.#isOwn(origin, host, site)))
      return;
    throw new HttpError(
      403,
      'The console does not accept requests from another origin. A proxy must pass on the Host header, with its port.',
    );
  }

  #isAllowed(name: string): boolean {
    return name === 'localhost' || isIP(name.replace(/^\[(.*)\]$/, '$1')) !== 0 || this.#allowedHosts.has(name);
  }

  #isOwn(origin: string, host: string, site: string): boolean {
    if (!URL.canParse(origin)) return false;
    const url = new URL(origin);
    if (url.host === host.toLowerCase()) return true;
    // A reverse proxy may replace the Host header, or drop its port. Only the browser can then compare the ports, and
    // it reports the result only over HTTPS and on loopback.
    if (site === 'same-origin') return this.#isAllowed(url.hostname);
    return url.port === '' && this.#allowedHosts.has(url.hostname);
  }
}
