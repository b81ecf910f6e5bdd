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
  const server = createServer(sirv(HTML, { dev: true })).listen(port, '127.0.0.1');
  await once(server, 'listening');
  return { url: `http://127.0.0.1:${server.address().port}/`, close: () => server[Symbol.asyncDispose]() };
}
