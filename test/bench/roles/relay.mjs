// A plain TCP relay between a client and an echo server: the lower bound for a delivery or a call through any broker.
import net from 'node:net';
import { args, sendToParent } from '../lib/measure.mjs';

const { upstreamPort } = args();
const listen = (accept) => {
  const server = net.createServer({ noDelay: true }, accept);
  server.listen(0, '127.0.0.1', () => sendToParent({ port: server.address().port }));
};

if (upstreamPort === undefined) {
  listen((socket) => socket.on('data', (bytes) => socket.write(bytes)).on('error', () => {}));
} else {
  listen((socket) => {
    const next = net.connect({ port: upstreamPort, host: '127.0.0.1', noDelay: true });
    socket.on('data', (bytes) => next.write(bytes)).on('error', () => {});
    next.on('data', (bytes) => socket.write(bytes)).on('error', () => {});
  });
}
