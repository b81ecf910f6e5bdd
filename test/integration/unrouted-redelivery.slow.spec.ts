// `redeliver: false` needs a router, so each way around one is reported.
import { describe, expect, it } from '@jest/globals';
import { EventPattern, MessagePattern } from '@nestjs/microservices';
import { Bus, call, json } from '@trunkline/bus';
import { EmbeddedBroker } from '@trunkline/engine-embedded';
import { kafka } from '@trunkline/engine-kafka';
import { silentLogger } from '@trunkline/kernel';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { freePort } from '@trunkline/test-support';
import { lastValueFrom } from 'rxjs';
import { System } from './transport/system.js';

let broker: EmbeddedBroker;
const connect = (isRouted: boolean) => kafka({ brokers: [broker.bootstrap], push: isRouted });
const system: System = new System(async () => {
  broker = await EmbeddedBroker.start({ memory: true, listeners: `PLAINTEXT://127.0.0.1:${await freePort()}` });
  system.open.push(broker);
  return connect(true);
});
const isAboutRedelivery = (line: string): boolean => line.includes('redeliver: false');

describe('redeliver: false in the transport', () => {
  it.each([
    { side: 'client', cause: 'nothing', warnings: 0 },
    { side: 'server', cause: 'nothing', warnings: 0 },
    { side: 'client', cause: 'the engine', warnings: 1 },
    { side: 'server', cause: 'the engine', warnings: 1 },
    { side: 'client', cause: 'an @EventPattern', warnings: 1 },
    { side: 'server', cause: 'an @EventPattern', warnings: 1 },
    { side: 'server', cause: 'a caller without replaces', warnings: 1 },
  ])('logs $warnings warnings on the $side when $cause prevents it', async ({ side, cause, warnings }) => {
    const options = (own: string) => ({ engine: connect(cause !== 'the engine'), redeliver: own !== side });
    const decorator = cause === 'an @EventPattern' ? EventPattern : MessagePattern;
    await system.serve([[decorator('charge'), () => 'done']], options('server'));
    const client = system.client(cause === 'a caller without replaces' ? { replaces: undefined } : options('client'));
    await lastValueFrom(client.emit('charge', {}));
    for (const id of [1, 2]) expect(await lastValueFrom(client.send('charge', { id }))).toBe('done');
    expect(system.logs.filter(isAboutRedelivery)).toHaveLength(warnings);
  });
});

describe('redeliver: false in a contract', () => {
  const Charge = call('charge', { request: json(), reply: json(), redeliver: false });
  const Export = call.stream('export', { request: json(), item: json(), redeliver: false });

  it.each(['caller', 'responder', 'nobody'])('warns once of each call when %s uses no router', async (unrouted) => {
    const create = (service: string) => {
      const warn = (text: string) => void (service === unrouted || system.logs.push(text));
      const logger = { ...silentLogger, warn, child: () => logger };
      return new Bus({ service, engine: connect(service !== unrouted), clock: nodeClock, random: nodeRandom, logger });
    };
    const [caller, responder] = [create('caller'), create('responder')];
    system.open.push(responder, caller);
    responder.respond(Charge, (id) => id);
    responder.respondStream(Export, async function* (id) {
      yield id;
    });
    await Promise.all([caller.start(), responder.start()]);
    for (const id of [1, 2]) {
      expect(await caller.request(Charge, id)).toBe(id);
      for await (const item of caller.requestStream(Export, id)) expect(item).toBe(id);
    }
    const subjects = system.logs.filter(isAboutRedelivery).map((line) => line.split(':')[0]);
    expect(subjects).toEqual(unrouted === 'nobody' ? [] : ['call charge', 'call export']);
  });
});
