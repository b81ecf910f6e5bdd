// A Nest app that adds or processes BullMQ jobs with default options, which keep finished jobs.
import { BullModule, Processor, WorkerHost, getQueueToken } from '@nestjs/bullmq';
import { NestFactory } from '@nestjs/core';
import { CONCURRENCY, moduleOf, receiveRounds, sendOnRequest } from '../../lib/in-flight-role.mjs';
import { args } from '../../lib/measure.mjs';

const { port, side } = args();
const name = 'bench';

/** @type {(providers: Function[]) => Promise<import('@nestjs/common').INestApplicationContext>} */
function startApp(providers) {
  const imports = [BullModule.forRoot({ connection: { host: '127.0.0.1', port } }), BullModule.registerQueue({ name })];
  return NestFactory.createApplicationContext(moduleOf({ imports, providers }), { logger: ['error'] });
}

if (side === 'sender') {
  const queue = (await startApp([])).get(getQueueToken(name));
  sendOnRequest((payload) => queue.add('job', payload));
} else {
  await receiveRounds((handle) => {
    class Handler extends WorkerHost {
      async process(job) {
        handle(job.data);
      }
    }
    Processor(name, { concurrency: CONCURRENCY })(Handler);
    return startApp([Handler]);
  });
}
