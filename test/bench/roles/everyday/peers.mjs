// Sends or handles calls and events on Nest's Redis transport, and jobs on BullMQ.
import { Controller, Logger } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { ClientProxyFactory, EventPattern, MessagePattern, Transport } from '@nestjs/microservices';
import { Queue, Worker } from 'bullmq';
import { lastValueFrom } from 'rxjs';
import { handleRounds, sendRounds } from '../../lib/everyday-role.mjs';
import { CONCURRENCY, decorateMethod, moduleOf } from '../../lib/in-flight-role.mjs';
import { args } from '../../lib/measure.mjs';

/** As many as a tracked queue of Trunkline keeps. */
const FINISHED_JOBS = 10_000;

const { port, side } = args();
const connection = { host: '127.0.0.1', port };
const transport = { transport: Transport.REDIS, options: connection };
Logger.overrideLogger(['error']);

if (side === 'sender') {
  const client = ClientProxyFactory.create(transport);
  const queue = new Queue('jobs', { connection });
  await client.connect();
  sendRounds({
    calls: (payload) => lastValueFrom(client.send('echo', payload)),
    jobs: (payload) => queue.add('job', payload),
    events: (payload) => lastValueFrom(client.emit('events', payload), { defaultValue: undefined }),
  });
} else {
  await handleRounds(async (handle) => {
    class Handlers {
      echo(payload) {
        return payload;
      }
      onEvent(payload) {
        return handle(payload);
      }
    }
    Controller()(Handlers);
    decorateMethod(Handlers, 'echo', MessagePattern('echo'));
    decorateMethod(Handlers, 'onEvent', EventPattern('events'));
    const app = await NestFactory.createMicroservice(moduleOf({ controllers: [Handlers] }), transport);
    await app.listen();
    const options = { connection, concurrency: CONCURRENCY, removeOnComplete: { count: FINISHED_JOBS } };
    await new Worker('jobs', (job) => handle(job.data), options).waitUntilReady();
  });
}
