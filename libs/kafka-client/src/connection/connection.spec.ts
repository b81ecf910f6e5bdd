import { beforeEach, describe, expect, it } from '@jest/globals';
import { concatBytes } from '@trunkline/kernel';
import {
  type AnyApi,
  FindCoordinator,
  Heartbeat,
  ListGroups,
  Produce,
  encodeResponse,
} from '@trunkline/kafka-protocol';
import type { BrokerResponse } from '../cluster/cluster.js';
import type { KafkaError } from '../error.js';
import type { ClientObserver } from '../observer.js';
import { Connection, type ConnectionLimits } from './connection.js';
import { Request } from './request.js';

const LIMITS: ConnectionLimits = {
  maxInFlightRequests: 3,
  maxInFlightRequestBytes: 1_000,
  maxResponseBytes: 10_000,
  maxDecodedBytes: 100_000,
  maxThrottleMs: 60_000,
};

let log: string[];
let written: Uint8Array[];
let connection: Connection;

function create(limits: Partial<ConnectionLimits> = {}, observer: ClientObserver = {}): Connection {
  const effects = {
    write: (chunks: readonly Uint8Array[]) => void written.push(concatBytes(chunks)),
    end: (reason: KafkaError) => void log.push(`end ${reason.code}`),
    capacityAvailable: () => {},
  };
  const identity = { nodeId: 1, about: 'broker 1 at a:1', clientId: 'test' };
  return new Connection(identity, { ...LIMITS, ...limits }, effects, observer);
}

beforeEach(() => {
  log = [];
  written = [];
  connection = create();
});

/** Sends a request named `name` and logs its outcome. */
function send(name: string, deadlineMs = 1_000, over: { group?: string; nowMs?: number } = {}): Request {
  const body = { groupId: over.group ?? 'g', generationId: 1, memberId: name };
  const request = new Request(Heartbeat, body, 0, 99, deadlineMs, true, false, (error, response) => {
    log.push(
      `${name}: ${error === undefined ? (response as BrokerResponse<typeof Heartbeat>).body.errorCode : error.message}`,
    );
  }) as unknown as Request;
  const failed = connection.transmit(over.nowMs ?? 0, request, 4);
  if (failed !== undefined) log.push(`${name} did not leave: ${failed.code}`);
  return request;
}

function response(correlationId: number, errorCode = 0, api: AnyApi = Heartbeat): Uint8Array {
  return concatBytes(encodeResponse(api, 4, correlationId, { throttleTimeMs: 0, errorCode }));
}

function throttled(correlationId: number, throttleTimeMs: number, version = 4): Uint8Array {
  return concatBytes(encodeResponse(Heartbeat, version, correlationId, { throttleTimeMs, errorCode: 0 }));
}

describe('Connection', () => {
  it('completes requests in order', () => {
    send('a');
    send('b');
    connection.received(1, concatBytes([response(0, 25), response(1, 27)]));
    expect(log).toEqual(['a: 25', 'b: 27']);
    expect(connection.inFlight).toBe(0);
  });

  it('assigns consecutive correlation IDs', () => {
    const sent = [send('a'), send('b')].map(({ correlationId }) => correlationId);
    expect(sent).toEqual([0, 1]);
  });

  it('reassembles a fragmented response', () => {
    send('a');
    for (const byte of response(0, 7)) connection.received(1, Uint8Array.of(byte));
    expect(log).toEqual(['a: 7']);
  });

  it('enforces the in-flight request limit', () => {
    send('a');
    send('b');
    expect(connection.hasCapacity).toBe(true);
    send('c');
    expect(connection.hasCapacity).toBe(false);
    connection.received(1, response(0));
    expect(connection.hasCapacity).toBe(true);
  });

  it('enforces the in-flight byte limit but allows a single request of any size', () => {
    expect(connection.hasCapacity).toBe(true);
    send('a', 1_000, { group: 'g'.repeat(2_000) });
    expect(connection.hasCapacity).toBe(false);
    connection.received(1, response(0));
    expect(connection.hasCapacity).toBe(true);
  });

  it('closes when a response is overdue, because later responses cannot arrive', () => {
    send('a', 500);
    send('b', 900);
    connection.wake(connection.wakeAtMs);
    expect(log).toEqual([
      'end TIMED_OUT',
      expect.stringMatching(/^b: \[DISCONNECTED\].*no response to Heartbeat within 500 ms/),
      expect.stringMatching(/^a: \[TIMED_OUT\] broker 1 at a:1: no response to Heartbeat within 500 ms/),
    ]);
  });

  it('times out on the earliest deadline, even if that request was sent later', () => {
    send('a', 900);
    send('b', 500);
    expect(connection.wakeAtMs).toBe(500);
    connection.wake(500);
    expect(log).toEqual(['end TIMED_OUT', expect.stringMatching(/^a: \[DISC/), expect.stringMatching(/^b: \[TIMED/)]);
  });

  it('needs no timer once every request is complete', () => {
    send('a', 500);
    connection.received(1, response(0));
    connection.wake(500);
    expect(log).toEqual(['a: 0']);
    expect(connection.wakeAtMs).toBe(Infinity);
  });

  it('fails in-flight requests when the link closes', () => {
    send('a');
    connection.end({ code: 'DISCONNECTED', detail: 'gone' } as KafkaError);
    send('b');
    expect(log).toEqual(['end DISCONNECTED', expect.stringMatching(/^a: .*gone/), 'b did not leave: DISCONNECTED']);
  });

  it('discards the response to an aborted request', () => {
    const request = send('a');
    send('b');
    request.fail({ code: 'ABORTED', message: 'given up' } as KafkaError);
    connection.received(1, concatBytes([response(0, 1), response(1, 2)]));
    expect(log).toEqual(['a: given up', 'b: 2']);
  });

  it('expects no response to an acks=0 request', () => {
    const body = { transactionalId: null, acks: 0, timeoutMs: 1, topicData: [] };
    const request = new Request(Produce, body, 0, 99, 1, false, false, () => void log.push('settled'));
    connection.transmit(0, request as unknown as Request, 9);
    expect(connection.inFlight).toBe(0);
    send('a');
    connection.received(1, response(1));
    expect(log).toEqual(['a: 0']);
  });

  it('rejects a body that the version cannot encode and stays open', () => {
    const body = { groupId: 'g', generationId: 1, memberId: 'm', groupInstanceId: 'static' };
    const request = new Request(Heartbeat, body, 0, 0, 1, true, false, () => {});
    expect(connection.transmit(0, request as unknown as Request, 0)?.code).toBe('UNSUPPORTED_BROKER');
    send('a');
    connection.received(1, response(0));
    expect(log).toEqual(['a: 0']);
  });

  it('notifies the observer of requests and responses', () => {
    connection = create(
      {},
      {
        requestSent: (api, nodeId, bytes) => void log.push(`sent ${api} ${nodeId} ${bytes > 0}`),
        responseReceived: (api, nodeId, tookMs) => void log.push(`completed ${api} ${nodeId} ${tookMs}`),
        throttled: (api, _, throttleTimeMs) => void log.push(`throttled ${api} ${throttleTimeMs}`),
      },
    );
    send('a', 1_000, { nowMs: 10 });
    connection.received(15, concatBytes(encodeResponse(Heartbeat, 4, 0, { throttleTimeMs: 9, errorCode: 0 })));
    expect(log).toEqual(['sent Heartbeat 1 true', 'completed Heartbeat 1 5', 'throttled Heartbeat 9', 'a: 0']);
  });
});

describe('a throttled connection', () => {
  it('has no capacity until the throttle ends, and reports that time', () => {
    const notifications: number[] = [];
    const effects = {
      write: () => {},
      end: () => {},
      capacityAvailable: () => void notifications.push(notifications.length),
    };
    connection = new Connection({ nodeId: 1, about: 'a', clientId: 'test' }, LIMITS, effects, {});
    send('a');
    connection.received(100, throttled(0, 250));
    expect([connection.hasCapacity, connection.throttledUntilMs, connection.wakeAtMs]).toEqual([false, 350, 350]);
    connection.wake(349);
    expect([connection.hasCapacity, connection.wakeAtMs]).toEqual([false, 350]);
    const before = notifications.length;
    connection.wake(350);
    expect([connection.hasCapacity, connection.wakeAtMs, notifications.length - before]).toEqual([true, Infinity, 1]);
  });

  it('uses the throttle that ends last', () => {
    send('a');
    send('b');
    connection.received(0, concatBytes([throttled(0, 500), throttled(1, 100)]));
    expect(connection.throttledUntilMs).toBe(500);
  });

  it('is blocked for at most maxThrottleMs', () => {
    send('a');
    connection.received(0, throttled(0, 2 ** 31 - 1));
    connection.wake(59_999);
    expect(connection.hasCapacity).toBe(false);
    connection.wake(60_000);
    expect(connection.hasCapacity).toBe(true);
  });

  it('ignores the throttle if maxThrottleMs is 0 or the time is negative', () => {
    connection = create({ maxThrottleMs: 0 });
    send('a');
    connection.received(0, throttled(0, 500));
    expect(connection.hasCapacity).toBe(true);
    connection = create();
    send('a');
    connection.received(0, throttled(0, -500));
    expect(connection.hasCapacity).toBe(true);
  });

  it('ignores the throttle in versions where the broker delays the response itself', () => {
    const body = { groupId: 'g', generationId: 1, memberId: 'm' };
    const request = new Request(Heartbeat, body, 0, 99, 1_000, true, false, () => {});
    connection.transmit(0, request as unknown as Request, 1);
    connection.received(0, throttled(0, 500, 1));
    expect(connection.hasCapacity).toBe(true);
  });

  it('still enforces in-flight deadlines', () => {
    send('a', 500);
    send('b', 200);
    connection.received(0, throttled(0, 300));
    expect(connection.wakeAtMs).toBe(200);
    connection.wake(200);
    expect(log).toEqual(['a: 0', 'end TIMED_OUT', expect.stringMatching(/^b: \[TIMED_OUT\]/)]);
  });
});

describe('a connection to a hostile broker', () => {
  const violations: readonly [what: string, bytes: () => Uint8Array, expected: RegExp][] = [
    ['a wrong correlation id', () => response(7), /correlation id 0, got correlation id 7/],
    ['a negative correlation id', () => response(-1), /got correlation id -1/],
    ['a negative size', () => Uint8Array.of(255, 255, 255, 255), /a response of -1 bytes was announced/],
    ['a size of zero', () => Uint8Array.of(0, 0, 0, 0), /0 bytes was announced; the minimum is 4/],
    ['a size too small for a correlation id', () => Uint8Array.of(0, 0, 0, 3), /the minimum is 4/],
    ['a size just above the limit', () => Uint8Array.of(0, 0, 0x27, 0x11), /10001 bytes was announced/],
    [
      'a size at the limit, for its body',
      () => concatBytes([Uint8Array.of(0, 0, 0x27, 0x10), new Uint8Array(10_000)]),
      /trailing bytes/,
    ],
    ['a TLS alert', () => Uint8Array.of(0x15, 3, 3, 0), /this port may require TLS/],
    ['a size of 2 GiB', () => Uint8Array.of(127, 255, 255, 255), /2147483647 bytes was announced; the limit is 10000/],
    ['a body that is too short', () => Uint8Array.of(0, 0, 0, 6, 0, 0, 0, 0, 0, 1), /Heartbeat version 4 is malformed/],
    ['no body', () => Uint8Array.of(0, 0, 0, 4, 0, 0, 0, 0), /is malformed/],
    [
      'trailing bytes',
      () => {
        const bytes = concatBytes([response(0), Uint8Array.of(1, 2)]);
        new DataView(bytes.buffer).setInt32(0, bytes.length - 4);
        return bytes;
      },
      /2 unexpected trailing bytes/,
    ],
  ];
  for (const [what, bytes, expected] of violations)
    it(`closes on ${what} with the reason, and fails other requests with DISCONNECTED`, () => {
      send('a');
      send('b');
      connection.received(1, bytes());
      const last = log.pop();
      expect(last).toMatch(/^a: \[PROTOCOL_VIOLATION\] broker 1 at a:1: /);
      expect(last).toMatch(expected);
      expect(log).toEqual(['end PROTOCOL_VIOLATION', expect.stringMatching(/^b: \[DISCONNECTED\]/)]);
      connection.received(2, response(1));
      expect(connection.ended?.code).toBe('PROTOCOL_VIOLATION');
    });

  it('closes on an unsolicited response', () => {
    connection.received(1, response(0));
    expect(connection.ended?.message).toMatch(/PROTOCOL_VIOLATION.*no request in flight/);
  });

  it('allocates no memory for impossible array lengths', () => {
    const request = new Request(ListGroups, {}, 0, 99, 1_000, true, false, (error) => void log.push(error!.message));
    connection.transmit(0, request as unknown as Request, 3);
    const body = Uint8Array.of(0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff, 0xff, 0xff, 0x07, 0);
    connection.received(1, concatBytes([Uint8Array.of(0, 0, 0, body.length), body]));
    expect(log.at(-1)).toMatch(/PROTOCOL_VIOLATION/);
  });

  it('survives arbitrary bytes', () => {
    let state = 1;
    const next = (): number => (state = (Math.imul(state, 1_103_515_245) + 12_345) >>> 0) >>> 16;
    for (let round = 0; round < 2_000; round++) {
      connection = create();
      const request = new Request(FindCoordinator, { coordinatorKeys: ['k'] }, 0, 99, 1, true, false, () => {});
      connection.transmit(0, request as unknown as Request, 4);
      const body = Uint8Array.from({ length: 4 + (next() % 60) }, (_, at) => (at < 5 ? 0 : next() & 0xff));
      connection.received(1, concatBytes([Uint8Array.of(0, 0, 0, body.length), body]));
      expect(request.settled).toBe(true);
      expect([undefined, 'PROTOCOL_VIOLATION']).toContain(connection.ended?.code);
    }
  });
});
