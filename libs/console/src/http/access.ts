import { createHash, createHmac, randomBytes, timingSafeEqual } from 'node:crypto';
import type { IncomingMessage } from 'node:http';
import { TrunklineError } from '@trunkline/bus';
import { asError } from '@trunkline/kernel';
import { SiteCheck } from '@trunkline/platform';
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

/** Throws `MISUSE` for an invalid host. `option` is the name under which the user sets `allowedHosts`. */
export function consoleSiteCheck(allowedHosts: readonly string[], option: string): SiteCheck {
  try {
    return new SiteCheck('The console', allowedHosts, option);
  } catch (reason) {
    throw new TrunklineError('MISUSE', asError(reason).message);
  }
}
