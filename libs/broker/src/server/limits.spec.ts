import { describe, expect, it } from '@jest/globals';
import { concatBytes } from '@trunkline/kernel';
import { SECOND, ServerFixture, settled } from '../../test/server-fixture.js';

describe('memory limits', () => {
  it('accept a request of the maximum size, and reject a larger one', () => {
    const fixture = new ServerFixture();
    const size = fixture.heartbeatFrame('', 100).byteLength - 4;
    const limited = new ServerFixture({ requestBytesMax: size });
    const link = limited.connect();
    link.send(limited.heartbeatFrame('', 100));
    expect(link.answers()).toEqual([0]);
    link.send(limited.heartbeatFrame('', 101));
    expect(link.ended).toBe('end');
    expect(limited.metrics.connectionsClosed.get('refused-frame')).toBe(1);
  });

  it('pause a partial request while the budget is spent, but not a small complete one', async () => {
    const fixture = new ServerFixture({ queuedRequestBytesMax: 1000 });
    const [holder, large, small] = [fixture.connect(), fixture.connect(), fixture.connect()];
    const parked = fixture.heartbeatFrame('park', 2000);
    holder.send(parked);
    expect(fixture.server.budget.takenBytes).toBe(parked.byteLength - 4);
    const frame = fixture.heartbeatFrame('', 3000);
    const overdrawing = fixture.connect();
    overdrawing.send(frame.subarray(0, 100));
    large.send(frame.subarray(0, 100));
    expect([overdrawing.paused, large.paused]).toEqual([false, true]);
    small.send(fixture.heartbeatFrame());
    expect(small.answers()).toEqual([2]);
    await fixture.respond('heartbeat');
    expect(large.paused).toBe(false);
    expect(fixture.server.budget.takenBytes).toBe(200);
    large.send(frame.subarray(100));
    overdrawing.close();
    expect(large.answers()).toEqual([1]);
    expect(fixture.server.budget.takenBytes).toBe(0);
  });

  it('charge the bytes that arrived, not the size that was announced', () => {
    const fixture = new ServerFixture({ queuedRequestBytesMax: 1000 });
    const links = [fixture.connect(), fixture.connect(), fixture.connect()];
    for (const link of links) link.send(Uint8Array.of(0, 1, 0, 0, 0, 12)); // 64 KB are to come.
    expect(fixture.server.budget.takenBytes).toBe(18);
    expect(links.map(({ paused }) => paused)).toEqual([false, false, false]);
    for (const link of links) link.close();
    expect(fixture.server.budget.takenBytes).toBe(0);
  });

  it('let incomplete requests that fill the budget finish one after the other', () => {
    const fixture = new ServerFixture({ queuedRequestBytesMax: 1000 });
    const links = [fixture.connect(), fixture.connect(), fixture.connect()];
    const frame = fixture.heartbeatFrame('', 3000);
    for (const link of links) link.send(frame.subarray(0, 1500));
    for (const [index, link] of links.entries()) {
      expect(links.slice(index).map(({ paused }) => paused)).toEqual([false, true, true].slice(0, 3 - index));
      link.send(frame.subarray(1500));
      expect(link.answers()).toEqual([0]);
    }
  });

  it('allow and count a little read-ahead behind a parked request', async () => {
    const fixture = new ServerFixture({ readAheadBytesMax: 1000 });
    const link = fixture.connect();
    const parked = fixture.heartbeatFrame('park');
    link.send(parked);
    const next = fixture.heartbeatFrame('', 400);
    for (let n = 0; n < 2; n++) link.send(next);
    expect(link.paused).toBe(false);
    expect(fixture.server.budget.takenBytes).toBe(parked.byteLength - 4 + next.byteLength - 4 + next.byteLength);
    for (let n = 0; n < 2; n++) link.send(next);
    expect(link.paused).toBe(true);
    await fixture.respond('heartbeat');
    expect(link.answers()).toEqual([0, 1, 1, 1, 1]);
    expect(link.paused).toBe(false);
    expect(fixture.server.budget.takenBytes).toBe(0);
  });

  it('start no request of a client until it reads its responses', () => {
    const fixture = new ServerFixture({ outboundBytesMax: 30, readAheadBytesMax: 100 });
    const link = fixture.connect();
    link.takes = false;
    link.send(concatBytes(Array.from({ length: 9 }, () => fixture.heartbeatFrame())));
    const waitingBytes = link.pendingBytes;
    expect(waitingBytes).toBeGreaterThan(30);
    expect(waitingBytes).toBeLessThan(60);
    expect(link.paused).toBe(true);
    expect(fixture.server.responses.takenBytes).toBe(waitingBytes);
    link.takes = true;
    link.take();
    expect(link.answers()).toEqual([0, 1, 2, 3, 4, 5, 6, 7, 8]);
    expect(link.paused).toBe(false);
    expect(fixture.server.responses.takenBytes).toBe(0);
  });

  it('release the unread responses of a closed connection', () => {
    const fixture = new ServerFixture();
    const link = fixture.connect();
    link.takes = false;
    link.send(fixture.heartbeatFrame());
    expect(fixture.server.responses.takenBytes).toBeGreaterThan(0);
    link.destroy();
    expect(fixture.server.responses.takenBytes).toBe(0);
  });
});

describe('timeouts', () => {
  it('close an idle connection, but not one with a parked request', async () => {
    const fixture = new ServerFixture({ idleMsMax: 600 * SECOND });
    const [silent, parked] = [fixture.connect(), fixture.connect()];
    parked.send(fixture.heartbeatFrame('park'));
    fixture.clock.advance(599 * SECOND);
    expect(silent.ended).toBeUndefined();
    fixture.clock.advance(3 * SECOND);
    expect([silent.ended, parked.ended]).toEqual(['destroy', undefined]);
    await fixture.respond('heartbeat');
    fixture.clock.advance(602 * SECOND);
    expect(parked.ended).toBe('destroy');
    expect(fixture.clock.pending).toBe(0);
  });

  it('close a connection whose request arrives too slowly, but not one at the minimum rate', () => {
    const fixture = new ServerFixture({ frameGraceMs: 10 * SECOND, frameBytesPerSecondMin: 100 });
    const [drip, steady] = [fixture.connect(), fixture.connect()];
    const request = Uint8Array.of(0, 1, 0, 0, 0, 12);
    drip.send(request);
    steady.send(request);
    for (let second = 0; second < 30; second++) {
      drip.send(Uint8Array.of(0));
      steady.send(new Uint8Array(100));
      fixture.clock.advance(SECOND);
    }
    expect([drip.ended, steady.ended]).toEqual(['destroy', undefined]);
    expect(fixture.lines.join()).toContain('slower than 100 bytes a second');
    expect(fixture.metrics.connectionsClosed.get('slow-frame')).toBe(1);
  });

  it('do not count the time in which the broker has paused the client', async () => {
    const fixture = new ServerFixture({ frameGraceMs: 10 * SECOND, queuedRequestBytesMax: 100 });
    const waiting = fixture.connect();
    waiting.send(concatBytes([fixture.find('k'.repeat(100)), Uint8Array.of(0, 1, 0, 0, 0, 12)]));
    expect(waiting.paused).toBe(true);
    fixture.clock.advance(60 * SECOND);
    await fixture.respond('k'.repeat(100));
    fixture.clock.advance(9 * SECOND);
    expect(waiting.ended).toBeUndefined();
    fixture.clock.advance(9 * SECOND);
    expect(waiting.ended).toBe('destroy');
  });

  it('close a client that reads no responses, but not one that reads slowly', () => {
    const fixture = new ServerFixture({ outboundStallMsMax: 60 * SECOND });
    const [stuck, slow] = [fixture.connect(), fixture.connect()];
    for (const link of [stuck, slow]) {
      link.takes = false;
      for (let n = 0; n < 50; n++) link.send(fixture.heartbeatFrame());
    }
    for (let n = 0; n < 8; n++) {
      fixture.clock.advance(20 * SECOND);
      slow.take(1);
    }
    expect([stuck.ended, slow.ended]).toEqual(['destroy', undefined]);
    expect(fixture.metrics.connectionsClosed.get('stalled')).toBe(1);
  });
});

describe('connection limits', () => {
  it('accept connections up to the limit, and another after one closes', () => {
    const fixture = new ServerFixture({ connectionsMax: 2 });
    const links = [fixture.connect('10.0.0.1:1'), fixture.connect('10.0.0.2:1'), fixture.connect('10.0.0.3:1')];
    expect(links.map(({ ended }) => ended)).toEqual([undefined, undefined, 'destroy']);
    expect(fixture.lines[0]).toContain('max.connections (2) is reached');
    links[0]!.close();
    const next = fixture.connect();
    next.send(fixture.heartbeatFrame());
    expect(next.answers()).toEqual([0]);
    expect(fixture.metrics.connectionsOpen).toBe(2);
  });

  it('apply per host, with overrides', () => {
    const fixture = new ServerFixture({
      connectionsPerHostMax: 1,
      connectionsPerHostOverrides: new Map([['10.0.0.2', 2]]),
    });
    const from = (host: string): string | undefined => fixture.connect(`${host}:1`).ended;
    expect([from('10.0.0.1'), from('10.0.0.1'), from('10.0.0.2'), from('10.0.0.2'), from('10.0.0.2')]).toEqual([
      undefined,
      'destroy',
      undefined,
      undefined,
      'destroy',
    ]);
    expect(from('::1')).toBeUndefined();
    expect(fixture.lines.join()).toContain('max.connections.per.ip (1)');
  });

  it('limit new connections per second', () => {
    const fixture = new ServerFixture({ connectionsPerSecondMax: 2 });
    expect([fixture.connect(), fixture.connect(), fixture.connect()].map(({ ended }) => ended)).toEqual([
      undefined,
      undefined,
      'destroy',
    ]);
    fixture.clock.advance(SECOND);
    expect(fixture.connect().ended).toBeUndefined();
  });

  it('do not let clients flood the log', () => {
    const fixture = new ServerFixture({ connectionsMax: 0 });
    for (let n = 0; n < 500; n++) fixture.connect();
    expect(fixture.lines).toHaveLength(20);
    fixture.clock.advance(2 * SECOND);
    fixture.connect();
    expect(fixture.lines.slice(20)).toEqual([
      expect.stringContaining('480 similar log lines'),
      expect.stringContaining('refused'),
    ]);
  });
});

describe('closing', () => {
  it('rejects new connections, closes idle ones, and waits for requests in flight', async () => {
    const fixture = new ServerFixture();
    const [idle, busy] = [fixture.connect(), fixture.connect()];
    busy.send(concatBytes([fixture.heartbeatFrame('park'), fixture.heartbeatFrame()]));
    await fixture.server.stopListening();
    expect(fixture.connect().ended).toBe('destroy');
    let drained = false;
    const draining = fixture.server.drain().then(() => (drained = true));
    expect([idle.ended, busy.ended]).toEqual(['end', undefined]);
    idle.close();
    await settled();
    expect(drained).toBe(false);
    await fixture.respond('heartbeat');
    expect(busy.answers()).toEqual([0]); // The second had not started; its client retries on another broker.
    expect(busy.ended).toBe('end');
    busy.close();
    await draining;
    expect(fixture.server.budget.takenBytes).toBe(0);
  });

  it('does not wait indefinitely', async () => {
    const fixture = new ServerFixture({ drainMsMax: 5 * SECOND });
    const link = fixture.connect();
    link.send(fixture.heartbeatFrame('park'));
    const draining = fixture.server.drain();
    fixture.clock.advance(5 * SECOND);
    await draining;
    expect(link.ended).toBe('destroy');
    expect(fixture.clock.pending).toBe(0);
  });
});
