import type { IncomingMessage, ServerResponse } from 'node:http';
import type { MetricsRegistry } from '@trunkline/nest';
import type { SiteCheck } from '@trunkline/platform';
import type { ConsoleContext } from '../core/context.js';
import { type ConsoleSource, createContext } from '../core/create-context.js';
import { HttpError, type Route } from '../core/route.js';
import { exposeMetrics } from '../metrics/registry.js';
import { consoleRoutes } from '../routes.js';
import { TokenCheck, consoleSiteCheck } from './access.js';
import { Api } from './api.js';
import { toErrorBody } from './errors.js';
import { readJsonBody, sendJson } from './json.js';
import { PageFiles } from './page-files.js';

const SECURITY_HEADERS = {
  'content-security-policy': [
    "default-src 'none'",
    "script-src 'self'",
    "style-src 'self'",
    "img-src 'self'",
    "connect-src 'self'",
    "base-uri 'none'",
    "form-action 'none'",
    "frame-ancestors 'none'",
    "require-trusted-types-for 'script'",
  ].join('; '),
  'cache-control': 'no-store',
  'cross-origin-resource-policy': 'same-origin',
  'referrer-policy': 'same-origin',
  'x-content-type-options': 'nosniff',
  'x-frame-options': 'DENY',
};

export interface HandlerOptions extends ConsoleSource {
  /** The token that the API requires, or false if something in front of the handler authenticates requests. */
  readonly token: string | false;
  readonly readOnly?: boolean | undefined;
  /** Host names that the console is reached under, besides `localhost` and IP addresses. */
  readonly allowedHosts?: readonly string[] | undefined;
  /** The name under which the user sets `allowedHosts`, for error messages. */
  readonly allowedHostsOption?: string;
  /** Shown in the sidebar. It must not contain credentials. Default: the engine's name. */
  readonly target?: string | undefined;
  /** Default: the routes of all screens. */
  readonly routes?: (context: ConsoleContext) => readonly Route[];
  /** Default: the page that is shipped with the package. */
  readonly pageDirectory?: string | undefined;
  /** The Prometheus registries in which the console exposes its metrics until it is closed. */
  readonly registries?: readonly MetricsRegistry[];
}

/** Serves the console's page and API on any Node HTTP server. */
export class ConsoleHandler {
  readonly #closed = new AbortController();
  readonly #context: ConsoleContext;
  readonly #tokens: TokenCheck | undefined;
  readonly #sites: SiteCheck;
  readonly #api: Api;
  readonly #page: PageFiles;

  constructor(options: HandlerOptions) {
    const { token, readOnly = false, target = options.engine.name, routes = consoleRoutes } = options;
    this.#context = createContext(options, this.#closed.signal);
    this.#tokens = token === false ? undefined : new TokenCheck(token);
    this.#sites = consoleSiteCheck(options.allowedHosts ?? [], options.allowedHostsOption ?? 'allowedHosts');
    this.#api = new Api(this.#context, { target, isReadOnly: readOnly, createRoutes: routes });
    this.#page = new PageFiles(options.pageDirectory);
    exposeMetrics(options.registries ?? [], this.#context);
  }

  /**
   * Responds to a request. Never rejects.
   *
   * @param mountPath The start of the request's path that leads to the console, without a trailing slash.
   * @param parsedBody The body, if a framework has already read it.
   */
  async handle(
    request: IncomingMessage,
    response: ServerResponse,
    mountPath = '',
    parsedBody?: unknown,
  ): Promise<void> {
    try {
      for (const [name, value] of Object.entries(SECURITY_HEADERS)) response.setHeader(name, value);
      await this.#respond(request, response, mountPath, parsedBody);
    } catch (reason) {
      const body = toErrorBody(reason, this.#context.logger);
      if (response.headersSent) return void response.destroy();
      if (body.status === 401) response.setHeader('www-authenticate', 'Bearer');
      if (this.#closed.signal.aborted) response.setHeader('connection', 'close');
      sendJson(response, body.status, body);
    }
  }

  /** Ends the open requests and streams, and stops reading from the bus. */
  close(): void {
    this.#closed.abort();
  }

  async #respond(
    request: IncomingMessage,
    response: ServerResponse,
    mountPath: string,
    parsedBody: unknown,
  ): Promise<void> {
    const hostError = this.#sites.hostError(request.headers);
    if (hostError !== undefined) throw new HttpError(403, hostError);
    const { url = '', method } = request;
    const [fullPath = ''] = url.split('?', 1);
    if (!fullPath.startsWith('/')) throw new HttpError(400, 'The request target must be a path.');
    const path = fullPath.slice(mountPath.length);
    const query = new URLSearchParams(url.slice(fullPath.length));
    const logIn = (token: unknown): boolean => {
      const cookie = this.#tokens?.logIn(token, request, mountPath);
      if (cookie !== undefined) response.appendHeader('set-cookie', cookie);
      return cookie !== undefined;
    };
    if (path === '/api' || path.startsWith('/api/')) {
      const originError = this.#sites.originError(request.headers);
      if (originError !== undefined) throw new HttpError(403, originError);
      if (method === 'POST' && path === '/api/login') {
        if (!logIn((await readJsonBody(request, parsedBody))['token'])) throw new HttpError(401, 'The token is wrong.');
        return sendJson(response, 200, null);
      }
      this.#tokens?.require(request, mountPath);
      return await this.#api.respond({ request, response, path: path.slice('/api'.length), query, parsedBody });
    }
    if (method !== 'GET' && method !== 'HEAD')
      throw new HttpError(405, `This path does not accept ${method} requests.`);
    if (this.#tokens === undefined || !query.has('token')) {
      await this.#page.send(request, response, mountPath, path);
      const isFirstPage = path === '' || path === '/';
      // The browser takes about as long to start the page as the server takes to check a large cluster.
      if (isFirstPage && (this.#tokens?.accepts(request, mountPath) ?? true)) void this.#api.prefetch('/overview');
      return;
    }
    logIn(query.get('token'));
    query.delete('token');
    // A relative location cannot lead to another host, whatever the path is.
    const location = `./${fullPath.split('/').at(-1)}${query.size === 0 ? '' : `?${query.toString()}`}`;
    response.writeHead(303, { location }).end();
  }
}
