// The two sides of a round of in-flight.mjs, for use inside a role.
import 'reflect-metadata';
import { Module } from '@nestjs/common';
import { sendToParent, sharedNowMs, timeOperations } from './measure.mjs';

export const CONCURRENCY = 50;
/** Every id has as many digits as this one, so that every payload has 200 bytes of JSON. */
const FIRST_ID = 100_000_000;
const TEXT = 'x'.repeat(200 - JSON.stringify({ id: FIRST_ID, text: '' }).length);

// Exiting writes the profile of `--cpu-prof`.
process.on('SIGTERM', () => process.exit(0));

/** @type {(metadata: import('@nestjs/common').ModuleMetadata) => Function} */
export function moduleOf(metadata) {
  class App {}
  Module(metadata)(App);
  return App;
}

/** @type {(type: Function, name: string, decorator: MethodDecorator) => void} */
export function decorateMethod({ prototype }, name, decorator) {
  decorator(prototype, name, Object.getOwnPropertyDescriptor(prototype, name));
}

/** @type {(send: (payload: { id: number, text: string }) => Promise<unknown>) => void} */
export function sendOnRequest(send) {
  let id = FIRST_ID;
  process.on('message', async ({ count, inFlight, maxMs }) => {
    const firstSendMs = sharedNowMs();
    const { count: sent } = await timeOperations(count, inFlight, () => send({ id: id++, text: TEXT }), maxMs);
    sendToParent({ sent, firstSendMs });
  });
  sendToParent('up');
}

/**
 * `start` starts a receiver that passes each payload to `handle`. The process fails if the ids of a round do not add up
 * to those that were sent.
 *
 * @type {(start: (handle: (payload: { id: number }) => void) => Promise<unknown>) => Promise<void>}
 */
export async function receiveRounds(start) {
  let [handled, idSum, expected, lastHandlerMs] = [0, 0, 0, 0];
  const endRound = () => {
    if (handled === expected && idSum === (expected * (expected - 1)) / 2) return sendToParent({ lastHandlerMs });
    console.error(`the ${handled} handled messages are not the ${expected} that were sent`);
    process.exit(1);
  };
  await start(({ id }) => {
    lastHandlerMs = sharedNowMs();
    idSum += id - FIRST_ID;
    if (++handled === expected) endRound();
  });
  process.on('message', ({ sent }) => {
    expected += sent;
    if (handled >= expected) endRound();
  });
  sendToParent('up');
}
