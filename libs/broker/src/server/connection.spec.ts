import { describe, expect, it } from '@jest/globals';
import { ApiError, InvariantViolated, concatBytes, invariant } from '@trunkline/kernel';
import { ApiVersions, Heartbeat, decodeResponse } from '@trunkline/kafka-protocol';
import { SECOND, ServerFixture, settled } from '../../test/server-fixture.js';
import { CLOSE_CONNECTION, NO_RESPONSE } from './handler.js';

describe('a connection', () => {
  it('responds in the tick in which the bytes arrive, also to several requests together', () => {
    const fixture = new ServerFixture();
    const link = fixture.connect();
    link.send(concatBytes([fixture.heartbeatFrame(), fixture.heartbeatFrame(), fixture.heartbeatFrame()]));
    expect(link.answers()).toEqual([0, 1, 2]);
    expect(fixture.server.budget.takenBytes).toBe(0);
  });

  it('blocks later requests behind a parked one, and applies back-pressure', async () => {
    const fixture = new ServerFixture({ readAheadBytesMax: 10 });
    const link = fixture.connect();
    link.send(concatBytes([fixture.heartbeatFrame('park'), fixture.heartbeatFrame(), fixture.heartbeatFrame()]));
    expect(link.answers()).toEqual([]);
    expect(link.paused).toBe(true);
    await fixture.respond('heartbeat');
    expect(link.answers()).toEqual([0, 1, 2]);
    expect(link.paused).toBe(false);
    expect(fixture.server.budget.takenBytes).toBe(0);
  });

  it('starts overlapping requests together, and responds in request order', async () => {
    const fixture = new ServerFixture();
    const link = fixture.connect();
    link.send(
      concatBytes([
        fixture.find('a'),
        fixture.find('b'),
        fixture.find('c'),
        fixture.heartbeatFrame(),
        fixture.find('d'),
      ]),
    );
    expect(fixture.waiting.map(({ key }) => key)).toEqual(['a', 'b', 'c']);
    await fixture.respond('c');
    await fixture.respond('a');
    expect(link.answers()).toEqual([0]);
    await fixture.respond('b');
    expect(link.answers()).toEqual([1, 2, 3]);
    await fixture.respond('d');
    expect(link.answers()).toEqual([4]);
  });

  it('limits the number of overlapping requests', async () => {
    const fixture = new ServerFixture({ overlappingRequestsMax: 2 });
    const link = fixture.connect();
    link.send(concatBytes([fixture.find('a'), fixture.find('b'), fixture.find('c')]));
    expect(fixture.waiting).toHaveLength(2);
    await fixture.respond('a');
    expect(fixture.waiting).toHaveLength(3);
  });

  it('writes nothing for NO_RESPONSE, and closes for CLOSE_CONNECTION', () => {
    const fixture = new ServerFixture();
    const link = fixture.connect();
    fixture.heartbeat = () => NO_RESPONSE;
    link.send(concatBytes([fixture.heartbeatFrame(), fixture.heartbeatFrame()]));
    fixture.heartbeat = () => ({ errorCode: 0 });
    link.send(fixture.heartbeatFrame());
    expect(link.answers()).toEqual([2]);
    fixture.heartbeat = () => CLOSE_CONNECTION;
    link.send(fixture.heartbeatFrame());
    expect(link.ended).toBe('end');
  });

  it('aborts its requests’ signal when it closes, and releases its memory', async () => {
    const fixture = new ServerFixture();
    const link = fixture.connect();
    link.send(
      concatBytes([fixture.heartbeatFrame('park'), fixture.heartbeatFrame(), fixture.heartbeatFrame().subarray(0, 9)]),
    );
    const { closed } = fixture.waiting[0]!.context;
    expect(closed.aborted).toBe(false);
    link.close();
    expect(closed.aborted).toBe(true);
    expect(fixture.metrics.connectionsOpen).toBe(0);
    await fixture.respond('heartbeat');
    expect(fixture.server.budget.takenBytes).toBe(0);
  });

  it('keeps its first request until the broker starts serving', () => {
    const fixture = new ServerFixture({}, false);
    const link = fixture.connect();
    link.send(fixture.heartbeatFrame());
    expect(link.answers()).toEqual([]);
    fixture.server.serve();
    expect(link.answers()).toEqual([0]);
  });
});

describe('a request', () => {
  it.each([
    ['of a size above the limit', Uint8Array.of(0x7f, 0xff, 0xff, 0xff), 'a request of 2147483647 bytes'],
    ['of a negative size', Uint8Array.of(0xff, 0xff, 0xff, 0xff), 'a request of -1 bytes'],
    ['without a header', Uint8Array.of(0, 0, 0, 0), 'request header'],
    ['of an unknown key', Uint8Array.of(0, 0, 0, 10, 0x7f, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff), 'unknown API key 32512'],
    [
      'of a key without handler',
      Uint8Array.of(0, 0, 0, 10, 0, 0, 0, 3, 0, 0, 0, 0, 0xff, 0xff),
      'Produce v3 was requested',
    ],
    ['of an unknown version', Uint8Array.of(0, 0, 0, 11, 0, 12, 0, 99, 0, 0, 0, 0, 0xff, 0xff, 0), 'Heartbeat'],
    ['with half a body', Uint8Array.of(0, 0, 0, 12, 0, 12, 0, 0, 0, 0, 0, 0, 0xff, 0xff, 0, 9), 'HeartbeatRequest'],
  ])('%s closes only its own connection, and logs why', (_, bytes, why) => {
    const fixture = new ServerFixture();
    const other = fixture.connect();
    const link = fixture.connect();
    link.send(fixture.heartbeatFrame());
    link.send(bytes);
    expect(link.answers()).toEqual([0]);
    expect(link.ended).toBe('end');
    expect(fixture.lines).toHaveLength(1);
    expect(fixture.lines[0]).toContain(why);
    other.send(fixture.heartbeatFrame());
    expect(other.answers()).toEqual([1]);
    expect(fixture.server.budget.takenBytes).toBe(0);
  });

  it('whose client then keeps its side open is destroyed after two seconds', () => {
    const fixture = new ServerFixture();
    const link = fixture.connect();
    link.send(Uint8Array.of(0xff, 0xff, 0xff, 0xff));
    expect([link.ended, link.paused]).toEqual(['end', false]);
    link.send(new Uint8Array(1000));
    fixture.clock.advance(4 * SECOND);
    expect(link.ended).toBe('destroy');
    expect(fixture.metrics.connectionsOpen).toBe(0);
  });

  it('for an unknown ApiVersions version gets the supported range in version 0', () => {
    const fixture = new ServerFixture();
    const link = fixture.connect();
    link.send(Uint8Array.of(0, 0, 0, 11, 0, 18, 0, 99, 0, 0, 0, 7, 0xff, 0xff, 0));
    const { correlationId, body } = decodeResponse(ApiVersions, 0, link.frames()[0]!);
    expect(correlationId).toBe(7);
    expect(body.errorCode).toBe(35);
    expect(body.apiKeys).toEqual([{ apiKey: 18, minVersion: 0, maxVersion: 4 }]);
    expect(link.ended).toBeUndefined();
  });

  const fails = async (reason: Error, later: boolean): Promise<[ServerFixture, number | undefined]> => {
    const fixture = new ServerFixture();
    const link = fixture.connect();
    fixture.heartbeat = () => {
      if (later) return Promise.reject(reason);
      throw reason;
    };
    link.send(fixture.heartbeatFrame());
    await settled();
    const [frame] = link.frames();
    return [fixture, frame === undefined ? undefined : decodeResponse(Heartbeat, 0, frame).body.errorCode];
  };

  it.each([false, true])('that the handler rejects gets the error response of its API (async: %s)', async (later) => {
    const [fixture, code] = await fails(new ApiError('UNKNOWN_MEMBER_ID', 'who'), later);
    expect(code).toBe(25);
    expect(fixture.lines).toEqual([]);
    expect(fixture.metrics.api('Heartbeat').failures).toBe(1);
  });

  it.each([new TypeError('of ours'), new ApiError('LANE_FULL', 'too much')])(
    'that fails for another reason gets UNKNOWN_SERVER_ERROR, and is logged (%s)',
    async (reason) => {
      const [fixture, code] = await fails(reason, true);
      expect(code).toBe(-1);
      expect(fixture.lines[0]).toContain('Heartbeat v0 failed');
      expect(fixture.lines[0]).toContain(reason.message);
      expect(fixture.defects).toEqual([]);
    },
  );

  it.each([false, true])('that violates an invariant is reported to onDefect (async: %s)', async (later) => {
    let broken: unknown;
    try {
      invariant(Number('1') === 2, 'one is two');
    } catch (error) {
      broken = error;
    }
    const [fixture, code] = await fails(broken as Error, later);
    expect(code).toBe(-1);
    expect(fixture.defects).toEqual([expect.any(InvariantViolated)]);
  });
});
