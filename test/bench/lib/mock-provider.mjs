// A mock of a model provider's HTTP API, which limits tokens with a token bucket.
import { once } from 'node:events';
import { createServer } from 'node:http';
import { nowMs } from './measure.mjs';

const ACCEPTED_MS = 100;
const REFUSED_MS = 50;

/** Starts the provider with a full bucket. Its `requests` lists each request, and whether it got a 429. */
export async function startMockProvider({ tokensPerMinute, bucketMs }) {
  const tokensPerMs = tokensPerMinute / 60_000;
  const capacity = tokensPerMs * bucketMs;
  const requests = [];
  let available = capacity;
  let refilledAtMs = nowMs();
  const server = createServer((request, response) => {
    const query = new URL(request.url, 'http://provider').searchParams;
    const tokens = Number(query.get('tokens'));
    const atMs = nowMs();
    available = Math.min(capacity, available + (atMs - refilledAtMs) * tokensPerMs);
    refilledAtMs = atMs;
    const isRefused = tokens > available;
    requests.push({ atMs, queue: query.get('queue'), tokens, isRefused });
    if (isRefused) response.writeHead(429, { 'retry-after': Math.ceil((tokens - available) / tokensPerMs / 1e3) });
    else available -= tokens;
    setTimeout(() => response.end(), isRefused ? REFUSED_MS : ACCEPTED_MS);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return { url: `http://127.0.0.1:${server.address().port}`, requests, stop: () => server.close() };
}
