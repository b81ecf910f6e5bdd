import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { afterAll, beforeAll, beforeEach, describe, expect, it, jest } from '@jest/globals';
import type { Broker, BrokerProblem } from '@trunkline/broker';
import { httpRoutes } from './routes.js';

let problems: BrokerProblem[];
const broker = {
  ready: true,
  problems: () => problems,
  addresses: [{ name: 'PLAINTEXT', advertised: { host: 'a', port: 1 } }],
  stats: () => {
    throw new Error('no metrics');
  },
};
const logger = { debug: jest.fn(), info: jest.fn(), warn: jest.fn(), error: jest.fn() };
const server = createServer(httpRoutes(broker as unknown as Broker, logger));

beforeAll(() => once(server.listen(0, '127.0.0.1'), 'listening'));
beforeEach(() => {
  broker.ready = true;
  problems = [];
});
afterAll(() => {
  server.close();
  server.closeAllConnections();
});

const request = (path: string, method = 'GET'): Promise<Response> =>
  fetch(`http://127.0.0.1:${(server.address() as AddressInfo).port}${path}`, { method });

describe('the HTTP routes', () => {
  it.each([
    ['GET', '/health/live?probe=1', 200, { status: 'live' }],
    ['GET', '/health/ready', 200, { status: 'ready', listeners: ['PLAINTEXT://a:1'] }],
    ['GET', '/health?a=b', 404, { message: 'Cannot GET /health?a=b', error: 'Not Found', statusCode: 404 }],
    ['POST', '/metrics', 404, { message: 'Cannot POST /metrics', error: 'Not Found', statusCode: 404 }],
    ['GET', '/%zz', 400, { statusCode: 400, error: 'Bad Request', message: "'/%zz' is not a valid url component" }],
  ])('respond to %s %s with %d', async (method, path, status, body) => {
    const response = await request(path, method);
    expect([response.status, await response.json()]).toEqual([status, body]);
    expect(response.headers.get('content-type')).toBe('application/json; charset=utf-8');
  });

  it('respond to HEAD with the headers of GET', async () => {
    const response = await request('/health/live', 'HEAD');
    expect([response.status, response.headers.get('content-length'), await response.text()]).toEqual([200, '17', '']);
  });

  it('report a broker that is not ready with 503', async () => {
    broker.ready = false;
    const response = await request('/health/ready');
    expect([response.status, await response.json()]).toEqual([503, { status: 'not ready' }]);
  });

  it.each([
    ['degraded', 200, 200, 'degraded'],
    ['unavailable', 200, 503, 'not ready'],
    ['fatal', 503, 503, 'not ready'],
  ] as const)('report a problem of severity %s with %d and %d', async (severity, liveStatus, readyStatus, status) => {
    problems = [{ severity, message: 'the reason' }];
    broker.ready = severity === 'degraded';
    const [live, ready] = [await request('/health/live'), await request('/health/ready')];
    expect([live.status, ready.status]).toEqual([liveStatus, readyStatus]);
    expect(await ready.json()).toMatchObject({ status, problems });
  });

  it('log a failed scrape and respond with 500', async () => {
    expect((await request('/metrics')).status).toBe(500);
    expect(logger.error).toHaveBeenCalledWith('GET /metrics failed: Error: no metrics');
  });
});
