// A mock of a model provider's HTTP API, which limits the tokens in a sliding window of one minute.
import { once } from 'node:events';
import { createServer } from 'node:http';
import { nowMs } from './measure.mjs';

const ACCEPTED_MS = 100;
const REFUSED_MS = 50;
const WINDOW_MS = 60_000;

/** Starts the provider with an empty window. Its `requests` lists each request, and whether it got a 429. */
export async function startMockProvider({ tokensPerMinute }) {
  const requests = [];
  /** The accepted requests of the window, oldest first. */
  const counted = [];
  let used = 0;

  /** The time until enough has left the window for a request of this size. 0 if it fits now. */
  function waitMsFor(tokens, atMs) {
    while (counted[0]?.atMs <= atMs - WINDOW_MS) used -= counted.shift().tokens;
    let excess = used + tokens - tokensPerMinute;
    if (excess <= 0) return 0;
    return counted.find((request) => (excess -= request.tokens) <= 0).atMs + WINDOW_MS - atMs;
  }

  const server = createServer((request, response) => {
    const query = new URL(request.url, 'http://provider').searchParams;
    const [tokens, atMs] = [Number(query.get('tokens')), nowMs()];
    const waitMs = waitMsFor(tokens, atMs);
    const isRefused = waitMs > 0;
    requests.push({ atMs, queue: query.get('queue'), tokens, isRefused });
    if (isRefused) {
      response.writeHead(429, { 'retry-after': Math.ceil(waitMs / 1e3) });
    } else {
      counted.push({ atMs, tokens });
      used += tokens;
    }
    setTimeout(() => response.end(), isRefused ? REFUSED_MS : ACCEPTED_MS);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return { url: `http://127.0.0.1:${server.address().port}`, requests, stop: () => server.close() };
}
