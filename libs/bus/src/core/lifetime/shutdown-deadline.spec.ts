import { setImmediate as tick } from 'node:timers/promises';
import { expect, it } from '@jest/globals';
import { VirtualClock } from '@trunkline/platform';
import { RecordingLogger } from '@trunkline/test-support';
import type { BusEngine } from '../engine.js';
import { ShutdownDeadline } from './shutdown-deadline.js';

it('warns once for each wait whose acknowledgements are not stored, before the process can exit', async () => {
  const [clock, logger] = [new VirtualClock(), new RecordingLogger()];
  const deadline = new ShutdownDeadline({ engine: { capabilities: {} } as BusEngine, clock, logger });
  const warned = () => logger.messages('warn').map((message) => message.split(': gave up acknowledging')[0]);
  deadline.start();
  await deadline.awaitAcks('stored', Promise.resolve(true));
  await deadline.awaitAcks('failed', Promise.resolve(false));
  const waits = ['jobs', 'events'].map((name) => deadline.awaitAcks(name, new Promise(() => {})));
  await tick();
  expect(warned()).toEqual(['failed']);

  deadline.end();
  expect(warned()).toEqual(['failed', 'jobs', 'events']);

  clock.advance(1_000);
  await Promise.all(waits);
  expect(warned()).toEqual(['failed', 'jobs', 'events']);
});
