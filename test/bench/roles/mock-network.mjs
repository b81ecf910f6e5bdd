// A TCP proxy that adds `roundTripMs` between a local server and its clients. It reports its own port.
import { connect, createServer } from 'node:net';
import { args, nowMs, sendToParent } from '../lib/measure.mjs';

const { port, roundTripMs } = args();
/** Timers have a resolution of 1 ms. The proxy blocks instead, and reads its sockets at this interval. */
const POLL_MS = 0.1;
/** Linux ends a sleep this much later than requested. */
const TIMER_SLACK_MS = 0.05;
const neverSignalled = new Int32Array(new SharedArrayBuffer(4));
const inTransit = [];

const remainingMs = () => inTransit[0].arrivalMs - TIMER_SLACK_MS - nowMs();

function deliver() {
  Atomics.wait(neverSignalled, 0, 0, Math.min(POLL_MS, remainingMs()));
  while (inTransit.length > 0 && remainingMs() <= 0) {
    const { target, bytes } = inTransit.shift();
    target.write(bytes);
  }
  if (inTransit.length > 0) setImmediate(deliver);
}

function forward(source, target) {
  for (const event of ['error', 'close']) source.on(event, () => target.destroy());
  source.on('data', (bytes) => {
    if (inTransit.length === 0) setImmediate(deliver);
    inTransit.push({ target, bytes, arrivalMs: nowMs() + roundTripMs / 2 });
  });
}

const proxy = createServer({ noDelay: true }, (client) => {
  const server = connect({ host: '127.0.0.1', port, noDelay: true });
  forward(client, server);
  forward(server, client);
});
proxy.listen(0, '127.0.0.1', () => sendToParent(proxy.address().port));
