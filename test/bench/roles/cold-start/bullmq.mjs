// A Nest app that adds one BullMQ job and processes it, with default options.
import { BullModule, Processor, WorkerHost, getQueueToken } from '@nestjs/bullmq';
import { markHandled, runFirstJob } from '../../lib/cold-start-role.mjs';
import { moduleOf } from '../../lib/in-flight-role.mjs';
import { args } from '../../lib/measure.mjs';

const name = 'bench';

class Handler extends WorkerHost {
  async process() {
    markHandled();
  }
}
Processor(name)(Handler);

const connection = { host: '127.0.0.1', port: args().port };
const imports = [BullModule.forRoot({ connection }), BullModule.registerQueue({ name })];
await runFirstJob(moduleOf({ imports, providers: [Handler] }), (app) =>
  app.get(getQueueToken(name)).add('job', { id: 1 }),
);
