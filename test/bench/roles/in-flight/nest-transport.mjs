// Emits or handles events on Nest's Kafka or RabbitMQ transport. Both confirm each send, and deliver at least once.
import { registerHooks } from 'node:module';
import { Controller, Logger } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { ClientProxyFactory, Ctx, EventPattern, Payload, Transport } from '@nestjs/microservices';
import { lastValueFrom } from 'rxjs';
import { decorateMethod, moduleOf, receiveRounds, sendOnRequest } from '../../lib/in-flight-role.mjs';
import { args } from '../../lib/measure.mjs';

// Nest is installed in the repository's root, from where it cannot find the packages of test/package.json.
const AMQP = new Map(['amqplib', 'amqp-connection-manager'].map((name) => [name, import.meta.resolve(name)]));
registerHooks({
  resolve: (name, context, next) =>
    AMQP.has(name) ? { url: AMQP.get(name), shortCircuit: true } : next(name, context),
});

const { transport, port, side } = args();
const isSender = side === 'sender';
const kafka = {
  client: { brokers: [`127.0.0.1:${port}`] },
  producerOnlyMode: isSender,
  subscribe: { fromBeginning: true },
};
const rabbitMq = {
  urls: [`amqp://127.0.0.1:${port}`],
  queue: 'bench',
  queueOptions: { durable: true },
  persistent: true,
  // A sender's option applies to its reply queue, which allows no acknowledgements.
  noAck: isSender,
  // amqplib leaves Nagle's algorithm on, which would delay small frames.
  socketOptions: { connectionOptions: { noDelay: true } },
};
const settings = { transport: Transport[transport], options: transport === 'KAFKA' ? kafka : rabbitMq };
Logger.overrideLogger(false);

if (isSender) {
  const client = ClientProxyFactory.create(settings);
  await client.connect();
  sendOnRequest((payload) => lastValueFrom(client.emit('bench', payload)));
} else {
  await receiveRounds(async (handle) => {
    class Handler {
      async process(payload, context) {
        handle(payload);
        if (transport === 'RMQ') context.getChannelRef().ack(context.getMessage());
      }
    }
    Controller()(Handler);
    Payload()(Handler.prototype, 'process', 0);
    Ctx()(Handler.prototype, 'process', 1);
    decorateMethod(Handler, 'process', EventPattern('bench'));
    const app = await NestFactory.createMicroservice(moduleOf({ controllers: [Handler] }), settings);
    await app.listen();
  });
}
