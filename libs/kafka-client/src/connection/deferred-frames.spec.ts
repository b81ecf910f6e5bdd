import { describe, expect, it } from '@jest/globals';
import { concatBytes } from '@trunkline/kernel';
import {
  type AnyApi,
  FrameAssembler,
  Heartbeat,
  OffsetCommit,
  decodeRequestHeader,
  encodeIdleFrame,
  encodeResponse,
} from '@trunkline/kafka-protocol';
import { Connection } from './connection.js';
import { Request } from './request.js';
import { SubscriptionRequest } from './subscription-request.js';

const WINDOW_BYTES = 8 * 1024;
const LIMITS = {
  maxInFlightRequests: 5,
  maxInFlightRequestBytes: 10_000,
  maxResponseBytes: WINDOW_BYTES,
  maxDecodedBytes: 64 * WINDOW_BYTES,
  maxThrottleMs: 60_000,
};
const TIMEOUT_MS = 30_000;

/** A connection in push mode with one subscription, -1. `writes` has the API names of each later write. */
function subscribed() {
  const writes: string[][] = [];
  const write = (chunks: readonly Uint8Array[]) => {
    const frames = new FrameAssembler(() => {});
    frames.push(concatBytes(chunks));
    writes.push([]);
    for (let frame = frames.next(); frame; frame = frames.next())
      writes.at(-1)!.push(decodeRequestHeader(frame).api.name);
  };
  const identity = { nodeId: 1, about: 'broker 1', clientId: 'test' };
  const connection = new Connection(identity, LIMITS, { write, end() {}, capacityAvailable() {} }, {});
  connection.enterPushMode({ windowBytes: WINDOW_BYTES, subscriptionsMax: 10 });
  const listener = { response() {}, ended() {} };
  const commit = { groupId: 'g', topics: [] };
  const request = new SubscriptionRequest<AnyApi>(OffsetCommit, commit, [0, 9], 0, TIMEOUT_MS, listener);
  expect(connection.transmit(0, request, 9)).toBeUndefined();
  writes.length = 0;
  return {
    connection,
    writes,
    heartbeat: (nowMs: number) => {
      const body = { groupId: 'g', generationId: 1, memberId: 'm' };
      connection.transmit(nowMs, new Request<AnyApi>(Heartbeat, body, 0, 4, Infinity, true, false, () => {}), 4);
    },
    push: (nowMs: number, { kibibytes = 0 } = {}) => {
      const topics = Array.from({ length: kibibytes }, () => ({ name: 'x'.repeat(1024), partitions: [] }));
      connection.received(nowMs, concatBytes(encodeResponse(OffsetCommit, 9, -1, { throttleTimeMs: 0, topics })));
    },
  };
}

describe('an idle frame', () => {
  it('counts as a response of the subscriptions that it lists, and needs no credit', () => {
    const { connection, writes } = subscribed();
    connection.received(400, encodeIdleFrame([]));
    expect(connection.expectedAtMs).toBe(0);
    connection.received(500, encodeIdleFrame([-1]));
    connection.wake(TIMEOUT_MS + 499);
    expect({ expectedAtMs: connection.expectedAtMs, ended: connection.ended, writes }).toEqual({
      expectedAtMs: 500,
      ended: undefined,
      writes: [],
    });
  });

  it.each([
    ['an unknown subscription', encodeIdleFrame([-2])],
    ['more subscriptions than exist', encodeIdleFrame([-1, -1])],
    ['part of an id', Uint8Array.of(0, 0, 0, 5, 0x80, 0, 0, 0, 0xff)],
  ])('closes the connection if it has %s', (_, frame) => {
    const { connection } = subscribed();
    connection.received(500, frame);
    expect(connection.ended?.code).toBe('PROTOCOL_VIOLATION');
  });
});

describe('credit', () => {
  it('is written with the next frame if it is only periodic', () => {
    const { writes, push, heartbeat } = subscribed();
    push(250);
    expect(writes).toEqual([]);
    for (const nowMs of [251, 252]) heartbeat(nowMs);
    expect(writes).toEqual([['PushControl', 'Heartbeat'], ['Heartbeat']]);
  });

  it('is written by the timer if no frame follows', () => {
    const { connection, writes, push } = subscribed();
    push(250);
    connection.wake(257);
    expect([writes, connection.wakeAtMs]).toEqual([[], 258]);
    connection.wake(258);
    expect([writes, connection.wakeAtMs]).toEqual([[['PushControl']], 250 + TIMEOUT_MS]);
  });

  it('is written immediately when half of the window is used', () => {
    const { writes, push } = subscribed();
    push(1, { kibibytes: 4 });
    expect(writes).toEqual([['PushControl']]);
  });
});
