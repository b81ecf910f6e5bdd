import net from 'node:net';

/** Node's `onread` option: the buffer that a socket reads into, and the callback for each read. */
export type OnRead = net.OnReadOpts;

/**
 * Makes an accepted socket read directly into our buffers. Returns undefined if the socket does not support that, in
 * which case the caller uses it unchanged.
 *
 * Node documents `onread` only for outgoing connections. For accepted ones, the option works on a new socket that is
 * constructed with the accepted handle. Because that is undocumented, {@link receivesIntoSlabs} tests it once per
 * process, and everything also works without it.
 */
export function adopt(accepted: net.Socket, onread: OnRead): net.Socket | undefined {
  const handle: unknown = Reflect.get(accepted, '_handle');
  if (!isStreamHandle(handle)) return undefined;
  Reflect.set(accepted, '_handle', null);
  const options = { handle, onread };
  const socket = new net.Socket(options as net.SocketConstructorOpts);
  socket.setNoDelay(true);
  return socket;
}

function isStreamHandle(handle: unknown): boolean {
  return typeof handle === 'object' && handle !== null && 'useUserBuffer' in handle && 'readStart' in handle;
}

let tested: Promise<boolean> | undefined;

/**
 * Whether {@link adopt} works on this Node version: an adopted socket must deliver all bytes in order into our buffers,
 * and report the end of the stream.
 */
export function receivesIntoSlabs(): Promise<boolean> {
  tested ??= selfTest().catch(() => false);
  return tested;
}

const SELF_TEST_TIMEOUT_MS = 1_000;
const SELF_TEST_BYTES = 200;
const READ_BUFFER_BYTES = 64;

/** Sends data to a temporary listener whose read buffers are smaller than the data. */
function selfTest(): Promise<boolean> {
  return new Promise((resolve) => {
    const memory = Buffer.alloc(SELF_TEST_BYTES * 2);
    let at = 0;
    const finish = (works: boolean): void => {
      clearTimeout(timer);
      server.close();
      client?.destroy();
      resolve(works);
    };
    const timer = setTimeout(() => finish(false), SELF_TEST_TIMEOUT_MS);
    let client: net.Socket | undefined;
    const server = net.createServer({ pauseOnConnect: true }, (accepted) => {
      const socket = adopt(accepted, {
        buffer: () => memory.subarray(at, at + READ_BUFFER_BYTES),
        callback: (count, buffer) => {
          if (buffer.buffer !== memory.buffer) finish(false);
          at += count;
          return true;
        },
      });
      if (socket === undefined) return finish(false);
      socket.once('error', () => finish(false));
      socket.once('close', () =>
        finish(at === SELF_TEST_BYTES && memory.subarray(0, at).every((byte, n) => byte === n)),
      );
      socket.read(0);
    });
    server.once('error', () => finish(false));
    server.listen({ port: 0, host: '127.0.0.1' }, () => {
      const bound = server.address();
      if (bound === null || typeof bound === 'string') return finish(false);
      client = net.connect({ port: bound.port, host: '127.0.0.1' });
      client.once('error', () => finish(false));
      client.end(Buffer.from(Array.from({ length: SELF_TEST_BYTES }, (_, n) => n)));
      client.resume();
    });
  });
}
