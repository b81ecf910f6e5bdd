// A responder that waits for I/O and ignores its signal, or a caller that sends at a fixed rate whatever the outcome.
import { setTimeout as sleep } from 'node:timers/promises';
import { TrunklineError, call, json } from '@trunkline/bus';
import { createBus } from '../lib/create-bus.mjs';
import { args, nowMs, pace, sendToParent } from '../lib/measure.mjs';

const { role, slots, runMs, perSecond, timeoutMs, warmUpMs, measuredMs, ...address } = args();
const Slow = call('bench.slow', { request: json(), reply: json() });
const bus = createBus({ ...address, service: role });

/** The time of the reply, or undefined if the call failed as an overloaded one may. */
async function requestOnce(index) {
  try {
    await bus.request(Slow, index, { timeoutMs });
    return nowMs();
  } catch (error) {
    if (error instanceof TrunklineError && ['OVERLOADED', 'TIMED_OUT'].includes(error.code)) return undefined;
    throw error;
  }
}

if (role === 'responder') {
  bus.respond(Slow, (index) => sleep(runMs, index), { concurrency: slots });
  await bus.start();
  sendToParent('up');
} else {
  await bus.start();
  await bus.request(Slow, 0);
  const fromMs = nowMs() + warmUpMs;
  const repliedAtMs = await pace(((warmUpMs + measuredMs) * perSecond) / 1e3, perSecond, requestOnce);
  const successes = repliedAtMs.filter((atMs) => atMs >= fromMs && atMs < fromMs + measuredMs);
  sendToParent({ successesPerSecond: (successes.length * 1e3) / measuredMs });
}
