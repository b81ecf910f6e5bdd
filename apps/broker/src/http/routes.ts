import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Broker } from '@trunkline/broker';
import type { Logger } from '@trunkline/kernel';
import type { Prometheus } from './prometheus.js';

export type HttpHandler = (request: IncomingMessage, response: ServerResponse) => void;

interface Reply {
  readonly status: number;
  readonly contentType: string;
  readonly body: string;
}

/** Serves `/health/live`, `/health/ready` and `/metrics`. prom-client is loaded with the first scrape. */
export function httpRoutes(broker: Broker, logger: Logger): HttpHandler {
  let prometheus: Promise<Prometheus> | undefined;

  const metrics = async (): Promise<Reply> => {
    prometheus ??= import('./prometheus.js').then((loaded) => new loaded.Prometheus(broker));
    const body = await (await prometheus).text();
    return { status: 200, contentType: 'text/plain; version=0.0.4; charset=utf-8', body };
  };

  const route = async ({ method, url = '/' }: IncomingMessage): Promise<Reply> => {
    const path = pathOf(url);
    if (path === undefined) {
      return json(400, { statusCode: 400, error: 'Bad Request', message: `'${url}' is not a valid url component` });
    }
    if (method === 'GET' || method === 'HEAD') {
      if (path === '/health/live') return liveness(broker);
      if (path === '/health/ready') return readiness(broker);
      if (path === '/metrics') return metrics();
    }
    return json(404, { message: `Cannot ${method} ${url}`, error: 'Not Found', statusCode: 404 });
  };

  return (request, response) => {
    void route(request)
      .catch((error: unknown) => {
        logger.error(`${request.method} ${request.url} failed: ${String(error)}`);
        return json(500, { statusCode: 500, message: 'Internal server error' });
      })
      .then(({ status, contentType, body }) => {
        // Node leaves the body out of the response to a HEAD request.
        response
          .writeHead(status, { 'content-type': contentType, 'content-length': Buffer.byteLength(body) })
          .end(body);
      });
  };
}

function liveness(broker: Broker): Reply {
  const problems = broker.problems().filter(({ severity }) => severity === 'fatal');
  return problems.length > 0 ? json(503, { status: 'restart required', problems }) : json(200, { status: 'live' });
}

function readiness(broker: Broker): Reply {
  const problems = broker.problems();
  const details = problems.length > 0 && { problems };
  if (!broker.ready) return json(503, { status: 'not ready', ...details });
  const listeners = broker.addresses.map(({ name, advertised }) => `${name}://${advertised.host}:${advertised.port}`);
  return json(200, { status: problems.length > 0 ? 'degraded' : 'ready', listeners, ...details });
}

/** The decoded path of a request target, which a proxy may send as an absolute URL. Undefined if it is malformed. */
function pathOf(url: string): string | undefined {
  try {
    return decodeURI(url.replace(/^https?:\/\/[^/]*/, '').replace(/[?#].*/, ''));
  } catch {
    return undefined;
  }
}

function json(status: number, value: object): Reply {
  return { status, contentType: 'application/json; charset=utf-8', body: JSON.stringify(value) };
}
