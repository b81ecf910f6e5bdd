// The two sides of a round of the suite `everyday`, for use inside a role. Both report their latencies in ms.
import { createHash } from 'node:crypto';
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises';
import { sendToParent, sharedNowMs, timeOperations } from './measure.mjs';

const TEXT = 'x'.repeat(200);
const HANDLER_MS = 5;
const WARM_UP_IN_FLIGHT = 4;
/** A timer can be this late on an idle machine. Any further delay of a send counts as latency. */
const TIMER_ERROR_MS = 2;

/** The exponentially distributed gaps between independent arrivals. They depend only on the arguments. */
function gapsMs({ count, perSecond, seed }) {
  return Array.from({ length: count }, (_, index) => {
    const uniform = createHash('sha256').update(`${seed} ${index}`).digest().readUInt32BE() / 2 ** 32;
    return (-Math.log(1 - uniform) / perSecond) * 1e3;
  });
}

async function sendAtRandom(send, round) {
  const gaps = gapsMs(round);
  const times = [];
  let dueMs = sharedNowMs();
  for (const gapMs of gaps) {
    dueMs += gapMs;
    const waitMs = Math.ceil(dueMs - sharedNowMs());
    // Separate arrivals do not share an event-loop tick, in which a client could batch them.
    await (waitMs > 0 ? sleep(waitMs) : nextTurn());
    const sentMs = Math.min(sharedNowMs(), dueMs + TIMER_ERROR_MS);
    times.push(send({ sentMs, text: TEXT }).then(() => sharedNowMs() - sentMs));
  }
  return Promise.all(times);
}

/**
 * A round without `perSecond` is a warm-up.
 *
 * @type {(senders: Record<'calls' | 'jobs' | 'events', (payload: object) => Promise<unknown>>) => void}
 */
export function sendRounds(senders) {
  process.on('message', async (round) => {
    const send = senders[round.pattern];
    if (round.perSecond !== undefined) return sendToParent(await sendAtRandom(send, round));
    await timeOperations(round.count, WARM_UP_IN_FLIGHT, () => send({ sentMs: 0, text: TEXT }));
    return sendToParent([]);
  });
  sendToParent('up');
}

/**
 * `start` starts a receiver that passes each job and event to `handle`. A round ends with its last handler.
 *
 * @type {(start: (handle: (payload: { sentMs: number }) => Promise<void>) => Promise<unknown>) => Promise<void>}
 */
export async function handleRounds(start) {
  const times = [];
  await start(async ({ sentMs }) => {
    const latencyMs = sharedNowMs() - sentMs;
    if (sentMs > 0) await sleep(HANDLER_MS);
    times.push(latencyMs);
  });
  process.on('message', async ({ count }) => {
    while (times.length < count) await sleep(HANDLER_MS);
    if (times.length > count) throw new Error(`${count} messages were sent, but ${times.length} were handled`);
    sendToParent(times.splice(0));
  });
  sendToParent('up');
}
