// Runs the class of an example in a Nest app with default settings, and journals its handlers and sends.
import 'reflect-metadata';
import { NestFactory } from '@nestjs/core';
import { Bus, TrunklineModule } from 'trunkline';
import { pipeline } from './pipeline.mjs';
import { saga } from './saga.mjs';

export const EXAMPLES = { pipeline, saga };

const stepName = (channel, kind, { height }) => [kind ?? channel.split('.').at(-1), height].filter(Boolean).join(' ');

const journalHandlers = (journal) => (next) => async (exchange) => {
  const { channel, message, payload } = exchange;
  const step = stepName(channel, message.kind, payload);
  if (message.attempt === 1) journal.write(payload.id, `first delivery: ${step}`);
  journal.write(payload.id, `start: ${step}`);
  try {
    return await next(exchange);
  } catch (error) {
    if (error.code === 'ENGINE_UNAVAILABLE') journal.write(payload.id, `unavailable: ${step}`);
    throw error;
  } finally {
    journal.write(payload.id, `end: ${step}`);
  }
};

/** Wraps the bus instead of using a send interceptor, in order to see when a seal is stored. */
function journalSends(bus, journal, mistake) {
  const send = (method) => async (contract, payload, options) => {
    const kept = Object.entries(options).filter(([option]) => !(mistake && `no ${option}`.startsWith(mistake)));
    const result = await bus[method](contract, payload, Object.fromEntries(kept));
    const step = options.at ? 'deadline' : stepName(contract.name, contract.kindName, payload);
    if (result?.created) journal.write(payload.id, `created: ${step}`);
    journal.write(payload.id, `sent: ${step}`);
    return result;
  };
  return {
    enqueue: send('enqueue'),
    publish: send('publish'),
    job: (queue, id) => bus.job(queue, id),
    jobSet: (queue, id) => ({
      counts: () => bus.jobSet(queue, id).counts(),
      async seal(finalJob) {
        await bus.jobSet(queue, id).seal(finalJob);
        journal.write(id, 'sent: seal');
      },
    }),
  };
}

async function engineFor(address) {
  if (address.startsWith('redis:')) return (await import('trunkline/redis')).redis({ url: address });
  return (await import('trunkline/kafka')).kafka({ brokers: [address] });
}

/** Apps with the same `prefix` share their queues and topics. */
export async function startApp({ address, prefix, example, scenario, mistake }, journal) {
  const { Service, mocks, scenarios } = EXAMPLES[example];
  const trunkline = TrunklineModule.forRoot({
    service: example,
    engine: await engineFor(address),
    channelNames: { prefix },
    interceptors: [journalHandlers(journal)],
  });
  const useFactory = (bus) =>
    new Service(journalSends(bus, journal, mistake), ...mocks({ bus, journal, scenario, mistake }));
  const providers = [{ provide: Service, inject: [Bus], useFactory }];
  const root = { module: class AppModule {}, imports: [trunkline], providers };
  const app = await NestFactory.createApplicationContext(root, { logger: false, abortOnError: false });
  const bus = app.get(Bus);

  /** Acts as the user and the other services. An action that has succeeded is never repeated, which could hide a loss. */
  async function act(id) {
    const actions = scenarios[scenario];
    for (const action of actions.slice(journal.read(id, 'acted').length)) {
      if ((await action({ id, bus, journal, service: app.get(Service) })) === false) return false;
      journal.write(id, 'acted');
    }
    return true;
  }
  const actOnAll = async (ids) => (await Promise.all(ids.map(act))).every(Boolean);
  return { bus, act: actOnAll, close: () => app.close() };
}
