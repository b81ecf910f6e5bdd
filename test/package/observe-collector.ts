import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { gunzipSync } from 'node:zlib';

/** A mock of the server of `@nestjs/observe`. Give its `env` to every project that has that package, so that no telemetry leaves this machine. */
export async function startObserveCollector() {
  const batches: unknown[] = [];
  const server = createServer((request, response) => {
    void buffer(request).then(
      (body) => {
        if (request.headers['content-encoding'] === 'gzip') batches.push(JSON.parse(String(gunzipSync(body))));
        response.end('{}');
      },
      () => {}, // The application has exited during the request.
    );
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const env = { OBSERVE_ENDPOINT: `http://127.0.0.1:${(server.address() as AddressInfo).port}` };
  return { env, batches, close: () => void server.close() };
}

export type ObserveCollector = Awaited<ReturnType<typeof startObserveCollector>>;
