// One process of a service on Nest's NATS transport. It has only the calls.
import { Controller } from '@nestjs/common';
import { ClientProxyFactory, MessagePattern, Transport } from '@nestjs/microservices';
import { firstValueFrom, timeout } from 'rxjs';
import { decorateMethod, handledWorkloads, handler, serve, settings, startApp, workloads } from './app.mjs';

/** By default, the client gives up after about 20 s, which a restart of the server can take. */
const options = { ...settings.address, queue: settings.service, maxReconnectAttempts: -1 };
const transport = { transport: Transport.NATS, options };

function controllerOf(workload) {
  class Responder {
    async respond(item) {
      await handler.run(workload, item, { id: item.id });
      return item.id;
    }
  }
  decorateMethod(Responder, 'respond', MessagePattern(workload.name));
  Controller()(Responder);
  return Responder;
}

async function startResponder() {
  const app = await startApp({ controllers: handledWorkloads.map(controllerOf), transport });
  await app.listen();
  return app;
}

async function startCaller() {
  await startApp({});
  const client = ClientProxyFactory.create(transport);
  await client.connect();
  return client;
}

const endpoint = await (handledWorkloads.length > 0 ? startResponder() : startCaller());

/** Gives the transport's errors the codes that the checker knows. */
function withCode(error) {
  if (error.name === 'TimeoutError') return Object.assign(error, { code: 'TIMED_OUT' });
  return /no subscribers|no responders/i.test(error.message) ? Object.assign(error, { code: 'NO_RESPONDER' }) : error;
}

serve({
  send(name, item) {
    const { timeoutMs } = workloads.find((workload) => workload.name === name).options;
    return firstValueFrom(endpoint.send(name, item).pipe(timeout(timeoutMs))).catch((error) => {
      throw withCode(error);
    });
  },
  health: () =>
    endpoint
      .unwrap()
      .rtt()
      .then(
        () => ({ status: 'up' }),
        (error) => ({ status: 'down', reason: String(error) }),
      ),
});
