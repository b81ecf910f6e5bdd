import type { IncomingHttpHeaders } from 'node:http';
import { isIP } from 'node:net';
import { printable } from '@trunkline/kernel';

/** Recognizes HTTP requests that another site makes through the user's browser. */
export class SiteCheck {
  readonly #allowedHosts: ReadonlySet<string>;

  /**
   * @param server How the error messages begin, such as "The console".
   * @param option The name of the setting that allows a host, for the error messages.
   * @throws {RangeError} if an allowed host is not a plain host name.
   */
  constructor(
    private readonly server: string,
    allowedHosts: readonly string[],
    private readonly option: string,
  ) {
    const invalid = allowedHosts.find((host) => !/^[\w.-]+$/.test(host));
    if (invalid !== undefined) {
      throw new RangeError(`${option} takes host names without a scheme or port, got "${invalid}"`);
    }
    this.#allowedHosts = new Set(allowedHosts.map((host) => host.toLowerCase()));
  }

  /** Prevents DNS rebinding. That attack needs a name, so every IP address is accepted. */
  hostError({ host = '' }: IncomingHttpHeaders): string | undefined {
    const name = host.replace(/:\d+$/, '').toLowerCase();
    if (this.#isAllowed(name)) return undefined;
    return `${this.server} does not serve the host "${printable(name)}". Add it with ${this.option}.`;
  }

  /** Prevents cross-site request forgery. A client that is not a browser sends neither of the checked headers. */
  originError({ origin, host = '', 'sec-fetch-site': site = 'none' }: IncomingHttpHeaders): string | undefined {
    if ((site === 'none' || site === 'same-origin') && (origin === undefined || this.#isOwn(origin, host, site)))
      return undefined;
    return `${this.server} does not accept requests from another origin. A proxy must pass on the Host header, with its port.`;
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
