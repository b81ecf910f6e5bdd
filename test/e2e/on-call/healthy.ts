// The situations that must raise no alert. Every name in them starts with `ok`.
import { setTimeout as sleep } from 'node:timers/promises';
import { BadRequestException } from '@nestjs/common';
import {
  Respond,
  Schedule,
  SlowDown,
  Subscribe,
  Work,
  call,
  callError,
  every,
  fixed,
  json,
  limit,
  queue,
  schema,
  topic,
} from '@trunkline/nest';
import { until } from '@trunkline/test-support';
import { z } from 'zod';
import { handler } from '../../integration/health/scene.js';
import { SPEED } from './prometheus.js';
import type { Stage } from './stage.js';

const HOUR_MS = 3_600_000;
/** At two a second, they last longer than the stage. */
const BURST = 2_000;

const value = json<number>();
const NoFunds = callError('NO_FUNDS');
const [Rare, Long, Retried] = [queue('ok-rare', value), queue('ok-long', value), queue('ok-retried', value)];
const [Delayed, Burst, PausedJobs] = [queue('ok-delayed', value), queue('ok-burst', value), queue('ok-held', value)];
const [Replay, PausedEvents] = [topic('ok-replay', value), topic('ok-paused', value)];
const [Import, RefusedOnce] = [queue('ok-import', value), queue('ok-refused-once', value)];
const Validated = call('ok-validated', { request: schema(z.number().positive()), reply: value });
const Checked = call('ok-checked', { request: value, reply: value });
const Charge = call('ok-charge', { request: value, reply: value, errors: [NoFunds] });

export const DECLARED = [Rare, Long, Retried, Delayed, Burst, PausedJobs];

/** The overview lists these, which shows that the situations took place. */
export const PROBLEMS = [
  'queue-without-workers ok-rare',
  'old-waiting-job ok-burst',
  'old-waiting-job ok-held',
  'old-waiting-job ok-import',
  'subscriber-behind ok-replay.ok-steady',
  'subscriber-behind ok-paused.ok-steady',
  'handler-rejecting ok-validated.responders',
  'handler-rejecting ok-checked.responders',
  'handler-rejecting ok-charge.responders',
];

const times = (count: number, send: () => Promise<unknown>) => Promise.all(Array.from({ length: count }, send));

/** Starts the situations that last. Resolves with a function that runs the deploys and the scaling. */
export async function stageHealthy(stage: Stage): Promise<() => Promise<unknown>> {
  const { shop } = stage;
  await times(BURST, () => shop.publish(Replay, 1));
  let requests = 0;
  await stage.start('ok-steady', [
    handler(Work(Long), () => stage.never),
    handler(Work(Delayed)),
    handler(Work(Retried, { retry: { backoff: fixed(HOUR_MS) } }), () => Promise.reject(new Error('not yet'))),
    handler(Work(Burst, { concurrency: 1 }), () => sleep(500)),
    handler(Subscribe(Replay, { concurrency: 1 }), () => sleep(500)),
    handler(Work(Import, { rate: { limit: limit('ok-import', { perMs: 1_000, runs: 1 }) } })),
    handler(Work(RefusedOnce, { rate: { limit: limit('ok-provider') } }), () => {
      if (++requests === 30) throw new SlowDown(60_000 / SPEED);
    }),
    handler(Work(PausedJobs)),
    handler(Subscribe(PausedEvents)),
    handler(Respond(Validated), () => 1),
    handler(Respond(Checked), () => Promise.reject(new BadRequestException())),
    handler(Respond(Charge), () => Promise.reject(NoFunds(undefined))),
  ]);
  await Promise.all([shop.group(PausedJobs).pause(), shop.group(PausedEvents, 'ok-steady').pause()]);
  await Promise.all([shop.enqueue(Long, 1), shop.enqueue(Retried, 1), shop.enqueue(Delayed, 1, { delayMs: HOUR_MS })]);
  await times(BURST, () => shop.enqueue(Burst, 1));
  await times(BURST / 2, () => shop.enqueue(Import, 1, { tenant: 'acme' }));
  stage.repeat(1_000, () => shop.enqueue(RefusedOnce, 1));
  stage.repeat(1_000, () => Promise.all([shop.enqueue(PausedJobs, 1), shop.publish(PausedEvents, 1)]));
  stage.repeat(1_000, () =>
    Promise.allSettled([shop.request(Validated, -1), shop.request(Checked, 1), shop.request(Charge, 1)]),
  );
  const steps = await Promise.all([rollingDeploy(stage), restart(stage), scaleToZero(stage)]);
  return () => Promise.all(steps.map((run) => run()));
}

/** Starts the traffic of a service with every kind of handler, and returns a function that starts an instance. */
function busyService(stage: Stage, service: string) {
  const [Events, Jobs] = [topic(`${service}-events`, value), queue(`${service}-jobs`, value)];
  const Quote = call(`${service}-quote`, { request: value, reply: value });
  const { shop } = stage;
  stage.repeat(1_000, () => Promise.all([shop.publish(Events, 1), shop.enqueue(Jobs, 1), shop.request(Quote, 1)]));
  const decorators = () => [Subscribe(Events), Work(Jobs), Respond(Quote), Schedule('tick', every(5_000))];
  const handlers = () => decorators().map((each) => handler(each, () => sleep(50, 1)));
  return () => stage.start(service, handlers());
}

async function rollingDeploy(stage: Stage) {
  const start = busyService(stage, 'ok-rolling');
  const instances = [await start(), await start()];
  return async () => {
    for (const old of instances) await start().then(() => old.stop());
  };
}

async function restart(stage: Stage) {
  const start = busyService(stage, 'ok-single');
  const only = await start();
  return () =>
    only
      .stop()
      .then(() => sleep(40_000 / SPEED))
      .then(start);
}

async function scaleToZero(stage: Stage) {
  const start = () => stage.start('ok-scaled', [handler(Work(Rare))]);
  await (await start()).stop();
  return async () => {
    await stage.shop.enqueue(Rare, 1);
    await sleep(60_000 / SPEED);
    const worker = await start();
    await until('the job has run', () => worker.bus.health().lanes[0]!.handled === 1, 60_000);
    await worker.stop();
  };
}
