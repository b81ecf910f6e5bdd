import { setMaxListeners } from 'node:events';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { asError, printable, sleep } from '@trunkline/kernel';
import type { ConsoleStatus, Outage } from '../core/api-types.js';
import { BrokerMonitor } from '../core/broker-monitor.js';
import type { ConsoleContext } from '../core/context.js';
import {
  type ActionRoute,
  HttpError,
  type QueryRoute,
  type Route,
  type RouteRequest,
  type StreamRoute,
} from '../core/route.js';
import { enginesOf } from '../core/servers.js';
import { sendEventStream } from './event-stream.js';
import { readJsonBody, sendJson } from './json.js';
import { matchRoute } from './router.js';
import { untilAborted } from './until-aborted.js';

const STREAMS_MAX = 32;
const QUERY_TIMEOUT_MS = 30_000;
/** This keeps the console out of the start-up of an app. It then reads the announcements that it has missed. */
const START_DELAY_MS = 10_000;
/** Fields of an action's body that may hold a message's content or an API key, which must stay out of the log. */
const UNLOGGED_FIELDS = new Set(['payload', 'value', 'headers', 'byName']);

/** An authenticated request. `path` is relative to `/api`. */
export interface ApiExchange {
  readonly request: IncomingMessage;
  readonly response: ServerResponse;
  readonly path: string;
  readonly query: URLSearchParams;
  readonly parsedBody: unknown;
}

export interface ApiSettings {
  readonly target: string;
  readonly isReadOnly: boolean;
  readonly createRoutes: (context: ConsoleContext) => readonly Route[];
}

/** Runs the routes. Each request ends when its client disconnects, the broker is unreachable or the console closes. */
export class Api {
  readonly #monitor: BrokerMonitor;
  #routes: readonly Route[] | undefined;
  #openStreams = 0;
  #isPrefetching = false;

  constructor(
    private readonly context: ConsoleContext,
    private readonly settings: ApiSettings,
  ) {
    this.#monitor = new BrokerMonitor(context);
    void this.#startUnattended();
  }

  /** Rejects if it has not responded. */
  async respond(exchange: ApiExchange): Promise<void> {
    const { request, response, path, query } = exchange;
    const { target, isReadOnly } = this.settings;
    const { method = 'GET' } = request;
    if (method === 'POST' && isReadOnly) throw new HttpError(403, 'The console is read-only.');
    const aborted = new AbortController();
    const { signal } = aborted;
    setMaxListeners(0, signal);
    const close = (): void => aborted.abort(new HttpError(503, 'The console is shutting down.'));
    this.context.signal.addEventListener('abort', close);
    response.once('close', () => aborted.abort(new HttpError(499, 'The client disconnected.')));
    if (this.context.signal.aborted || request.socket.destroyed) close();
    let stopWatching = (): void => {};
    try {
      const outage = await untilAborted(this.#monitor.outage(), signal);
      if (method === 'GET' && path === '/status') {
        const status: ConsoleStatus = { engine: this.context.engine.name, target, isReadOnly, outage };
        return sendJson(response, 200, status);
      }
      if (outage !== null) throw unreachable(outage, false);
      stopWatching = this.#monitor.onOutage((next) => aborted.abort(unreachable(next, method === 'POST')));
      const { route, params } = this.#match(method, path);
      const input = { params, query, body: undefined, signal };
      if (route.kind === 'stream') await this.#stream(route, input, response);
      else if (route.kind === 'query') sendJson(response, 200, await this.#query(route, input, aborted));
      else sendJson(response, 200, await this.#act(route, input, exchange));
    } finally {
      stopWatching();
      this.context.signal.removeEventListener('abort', close);
    }
  }

  /** Runs a query and discards its result, so that a request that follows finds the data loaded. Never rejects. */
  async prefetch(path: string): Promise<void> {
    if (this.#isPrefetching) return;
    this.#isPrefetching = true;
    try {
      const { signal } = this.context;
      if ((await this.#monitor.outage()) !== null || signal.aborted) return;
      const { route, params } = this.#match('GET', path);
      await route.handle({ params, query: new URLSearchParams(), body: undefined, signal });
    } catch {
      // The request that follows reports the error.
    } finally {
      this.#isPrefetching = false;
    }
  }

  /** Creates the routes even if no request arrives, because they record the history of the charts. */
  async #startUnattended(): Promise<void> {
    const { clock, engine, logger, signal } = this.context;
    while (this.#routes === undefined) {
      await sleep(clock, START_DELAY_MS, signal);
      if (signal.aborted) return;
      try {
        for (const each of enginesOf(engine)) each.native?.(); // It throws while the engine is not connected.
        this.#routes ??= this.settings.createRoutes(this.context);
      } catch (reason) {
        logger.debug('the console cannot start recording yet', { error: asError(reason).message });
      }
    }
  }

  /** The constructor cannot create the routes, because they need a connected engine. */
  #match(method: string, path: string): ReturnType<typeof matchRoute> {
    return matchRoute((this.#routes ??= this.settings.createRoutes(this.context)), method, path);
  }

  async #query(route: QueryRoute, input: RouteRequest, aborted: AbortController): Promise<unknown> {
    const timer = this.context.clock.after(QUERY_TIMEOUT_MS, () => {
      aborted.abort(new HttpError(504, `The broker did not respond within ${QUERY_TIMEOUT_MS / 1_000} seconds.`));
    });
    try {
      return await untilAborted(route.handle(input), input.signal);
    } finally {
      timer.cancel();
    }
  }

  async #stream(route: StreamRoute, input: RouteRequest, response: ServerResponse): Promise<void> {
    if (this.#openStreams >= STREAMS_MAX) {
      throw new HttpError(429, `The console has ${STREAMS_MAX} open streams. Close a search or a tab and try again.`);
    }
    this.#openStreams += 1;
    try {
      await sendEventStream(this.context, response, route.handle(input), input.signal);
    } finally {
      this.#openStreams -= 1;
    }
  }

  async #act(route: ActionRoute, input: RouteRequest, { request, path, parsedBody }: ApiExchange): Promise<unknown> {
    const body = await untilAborted(readJsonBody(request, parsedBody), input.signal);
    if (route.isDestructive && body['confirm'] !== true) {
      throw new HttpError(400, 'This action needs a confirmation. Repeat it with "confirm": true in the body.');
    }
    const { logger } = this.context;
    const logged = Object.entries(body).filter(([name]) => !UNLOGGED_FIELDS.has(name));
    const fields = {
      action: printable(path, 500),
      from: request.socket.remoteAddress,
      input: printable(JSON.stringify(Object.fromEntries(logged)), 1_000),
    };
    // Logged first, so that an action is on record even if the process dies while it runs.
    logger[route.isDestructive ? 'warn' : 'info']('console action', fields);
    try {
      return await untilAborted(route.handle({ ...input, body }), input.signal);
    } catch (reason) {
      // A parser's message quotes the text that it rejects.
      const mayQuote = 'payload' in body && reason instanceof HttpError && reason.status === 400;
      const error = mayQuote ? 'the input is invalid' : printable(asError(reason).message, 500);
      logger.warn('console action failed', { action: fields.action, error });
      throw reason;
    }
  }
}

function unreachable({ reason, engine }: Outage, hasActionStarted: boolean): HttpError {
  const consequence = hasActionStarted ? ', so the action may or may not take effect' : '';
  const server = engine === undefined ? 'broker' : `${engine} server`;
  return new HttpError(503, `The ${server} is unreachable${consequence}: ${reason}`);
}
