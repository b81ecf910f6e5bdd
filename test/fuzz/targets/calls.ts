import { deepStrictEqual, ok } from 'node:assert';
import { setImmediate as nextTick } from 'node:timers/promises';
import {
  BatchWriter,
  type FrameToBroker,
  MalformedBatchError,
  isCallBatch,
  readToClient,
  writeToBroker,
} from '@trunkline/call-router';
import { FRAME_SIZE_BYTES, OpenCalls } from '@trunkline/kafka-protocol';
import { FuzzedBroker } from '../fuzzed-broker.js';
import { framed, mutateBytes } from '../mutate-bytes.js';
import { RawConnection, requestFrame } from '../raw-connection.js';
import type { Round } from '../round.js';

const BATCHES_PER_ROUND = 2_000;
const CONNECTIONS = 4;
/** Few names, so that the frames of different connections meet. */
const CALLS = ['a', 'a', 'a', 'b', 'missing', ''];
const IDS = ['', 'p', 'q', 'r', 's', 't', 'u', 'é'.repeat(128)];
const LINK_IDS = ['one', 'two', 'three'];
const TIMES_MS = [0, 1, 40, 5_000, 60_000, 2 ** 31 - 1];
const BODY_BYTES = [0, 1, 100, 9_000];

/**
 * Connections that carry call frames: any frame in any order, valid and mutated, with colliding ids. The broker's
 * batches must be well-formed, the client's decoder must reject mutated ones cleanly, and the routers must release
 * everything.
 */
export async function fuzzCalls(round: Round): Promise<void> {
  const fuzzed = await new FuzzedBroker(round.seed).start();
  const connections: RawConnection[] = [];
  while (round.inputs < BATCHES_PER_ROUND && fuzzed.errors.length === 0) {
    const index = round.below(Math.min(CONNECTIONS, connections.length + 1));
    if (connections[index]?.isOpen !== true) connections[index] = await openCalls(fuzzed, round);
    const { link } = connections[index];
    const frames = Array.from({ length: round.between([1, 6]) }, () => generate(round));
    const batch = batchOf(frames);
    const label = frames.map(({ kind }) => kind).join();
    link.write([framed(round.input(label, round.chance(5) ? mutateBytes(batch, round) : batch))]);
    if (round.chance(1)) link.destroy();
    await nextTick();
    fuzzed.clock.advance(round.chance(2) ? 1_500 : 1);
    for (const connection of connections) checkReceived(connection, round);
  }
  for (const { link } of connections) link.destroy();
  deepStrictEqual(fuzzed.errors, []);
  const { calls } = fuzzed.broker.components;
  ok(calls.stats().replies > 0, 'no request was answered');
  await fuzzed.until('the routers are empty', () => {
    const { responders, queued, queuedBytes, unanswered } = calls.stats();
    return responders === 0 && queued === 0 && queuedBytes === 0 && unanswered === 0;
  });
  await fuzzed.checkAndStop();
}

async function openCalls(fuzzed: FuzzedBroker, round: Round): Promise<RawConnection> {
  const connection = new RawConnection(await fuzzed.network.connect({ host: '127.0.0.1', port: 9092 }));
  const heartbeat = requestFrame(OpenCalls, 0, { linkId: round.pick(LINK_IDS) });
  connection.link.write([framed(heartbeat), framed(batchOf([{ kind: 'open', call: 'a' }]))]);
  return connection;
}

function batchOf(frames: readonly FrameToBroker[]): Buffer {
  const writer = new BatchWriter();
  for (const frame of frames) writeToBroker(writer, frame);
  return Buffer.concat(writer.take()).subarray(FRAME_SIZE_BYTES);
}

function checkReceived({ responses }: RawConnection, round: Round): void {
  for (const batch of responses.splice(0).filter(isCallBatch)) {
    readToClient(batch);
    try {
      readToClient(mutateBytes(batch, round));
    } catch (reason) {
      if (!(reason instanceof MalformedBatchError)) throw reason;
    }
  }
}

function generate(round: Round): FrameToBroker {
  const [call, id, remainingMs] = [round.pick(CALLS), round.pick(IDS), round.pick(TIMES_MS)];
  const body = new Uint8Array(round.pick(BODY_BYTES));
  const roll = round.below(100);
  if (roll < 30) {
    const key = round.chance(30) ? Uint8Array.of(round.below(3)) : null;
    const parent = round.chance(30) ? round.pick(IDS) : '';
    return { kind: 'request', call, id, key, remainingMs, parent, isResent: round.chance(20), body };
  }
  if (roll < 55) return { kind: 'reply', call, id, body: round.chance(10) ? null : body };
  if (roll < 65) {
    const state = round.pick(['active', 'active', 'paused', 'leaving'] as const);
    const running = IDS.filter(() => round.chance(10));
    return { kind: 'attach', call, slots: round.pick([0, 1, 2, 10_000]), state, running, isResumed: round.chance(20) };
  }
  if (roll < 70) return { kind: 'find', call, id, remainingMs };
  if (roll < 75) return { kind: 'decline', call, id, hasStarted: round.chance(50) };
  if (roll < 90) return { kind: round.pick(['cancel', 'claim', 'oversized'] as const), call, id };
  return { kind: round.pick(['check', 'detach', 'open', 'open', 'open', 'close'] as const), call };
}
