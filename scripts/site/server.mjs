import { once } from 'node:events';
import { createServer } from 'node:http';
import sirv from 'sirv';
import { HTML } from './folders.mjs';

/**
 * Serves the built site on the loopback interface.
 *
 * @param {number} port 0 selects a free port.
 * @returns {Promise<{ url: string, close: () => Promise<void> }>}
 */
export async function serveSite(port) {
  // On a busy machine, these timeouts would close connections that the link check is about to use.
  const withoutTimeouts = { keepAliveTimeout: 0, headersTimeout: 0, requestTimeout: 0 };
  const server = createServer(withoutTimeouts, sirv(HTML, { dev: true })).listen(port, '127.0.0.1');
  await once(server, 'listening');
  return { url: `http://127.0.0.1:${server.address().port}/`, close: () => server[Symbol.asyncDispose]() };
}
