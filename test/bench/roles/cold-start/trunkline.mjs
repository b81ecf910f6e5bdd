// A Nest app that enqueues one tracked job and works it. It loads the built package, as an installed app does.
import { Injectable } from '@nestjs/common';
import { Bus, TrunklineModule, Work, json, queue } from '../../../../dist/esm/index.js';
import { markHandled, runFirstJob } from '../../lib/cold-start-role.mjs';
import { decorateMethod, moduleOf } from '../../lib/in-flight-role.mjs';
import { args } from '../../lib/measure.mjs';

const { system, port } = args();
const contract = queue('bench', json(), { tracked: true });

class Handler {
  async process() {
    markHandled();
  }
}
Injectable()(Handler);
decorateMethod(Handler, 'process', Work(contract));

const engine =
  system === 'redis'
    ? (await import('../../../../dist/esm/redis.js')).redis({ url: `redis://127.0.0.1:${port}`, durability: 'none' })
    : (await import('../../../../dist/esm/kafka.js')).kafka({ brokers: [`127.0.0.1:${port}`] });
const imports = [TrunklineModule.forRoot({ service: 'bench', engine })];
await runFirstJob(moduleOf({ imports, providers: [Handler] }), (app) => app.get(Bus).enqueue(contract, { id: 1 }));
