import { describe, expect, it } from '@jest/globals';
import { concatBytes } from '@trunkline/kernel';
import { SECOND, ServerWorld, settled } from '../../test/server-world.js';

describe('memory limits', () => {
  it('accept a request of the maximum size, and reject a larger one', () => {
    const world = new ServerWorld();
    const size = world.heartbeatFrame('', 100).byteLength - 4;
    const limited = new ServerWorld({ requestBytesMax: size });
    const link = limited.connect();
    link.send(limited.heartbeatFrame('', 100));
    expect(link.answers()).toEqual([0]);
    link.send(limited.heartbeatFrame('', 101));
    expect(link.ended).toBe('end');
    expect(limited.metrics.connectionsClosed.get('refused-frame')).toBe(1);
  });

  it('pause a partial request while the budget is spent, but not a small complete one', async () => {
    const world = new ServerWorld({ queuedRequestBytesMax: 1000 });
    const [holder, large, small] = [world.connect(), world.connect(), world.connect()];
    const parked = world.heartbeatFrame('park', 2000);
    holder.send(parked);
    expect(world.server.budget.takenBytes).toBe(parked.byteLength - 4);
    const frame = world.heartbeatFrame('', 3000);
    const overdrawing = world.connect();
    overdrawing.send(frame.subarray(0, 100));
    large.send(frame.subarray(0, 100));
    expect([overdrawing.paused, large.paused]).toEqual([false, true]);
    small.send(world.heartbeatFrame());
    expect(small.answers()).toEqual([2]);
    await world.answer('heartbeat');
    expect(large.paused).toBe(false);
    expect(world.server.budget.takenBytes).toBe(200);
    large.send(frame.subarray(100));
    overdrawing.close();
    expect(large.answers()).toEqual([1]);
    expect(world.server.budget.takenBytes).toBe(0);
  });

  it('charge the bytes that arrived, not the size that was announced', () => {
    const world = new ServerWorld({ queuedRequestBytesMax: 1000 });
    const links = [world.connect(), world.connect(), world.connect()];
    for (const link of links) link.send(Uint8Array.of(0, 1, 0, 0, 0, 12)); // 64 KB are to come.
    expect(world.server.budget.takenBytes).toBe(18);
    expect(links.map(({ paused }) => paused)).toEqual([false, false, false]);
    for (const link of links) link.close();
    expect(world.server.budget.takenBytes).toBe(0);
  });

  it('let incomplete requests that fill the budget finish one after the other', () => {
    const world = new ServerWorld({ queuedRequestBytesMax: 1000 });
    const links = [world.connect(), world.connect(), world.connect()];
    const frame = world.heartbeatFrame('', 3000);
    for (const link of links) link.send(frame.subarray(0, 1500));
    for (const [index, link] of links.entries()) {
      expect(links.slice(index).map(({ paused }) => paused)).toEqual([false, true, true].slice(0, 3 - index));
      link.send(frame.subarray(1500));
      expect(link.answers()).toEqual([0]);
    }
  });

  it('allow and count a little read-ahead behind a parked request', async () => {
    const world = new ServerWorld({ readAheadBytesMax: 1000 });
    const link = world.connect();
    const parked = world.heartbeatFrame('park');
    link.send(parked);
    const next = world.heartbeatFrame('', 400);
    for (let n = 0; n < 2; n++) link.send(next);
    expect(link.paused).toBe(false);
    expect(world.server.budget.takenBytes).toBe(parked.byteLength - 4 + next.byteLength - 4 + next.byteLength);
    for (let n = 0; n < 2; n++) link.send(next);
    expect(link.paused).toBe(true);
    await world.answer('heartbeat');
    expect(link.answers()).toEqual([0, 1, 1, 1, 1]);
    expect(link.paused).toBe(false);
    expect(world.server.budget.takenBytes).toBe(0);
  });

  it('start no request of a client until it reads its responses', () => {
    const world = new ServerWorld({ outboundBytesMax: 30, readAheadBytesMax: 100 });
    const link = world.connect();
    link.takes = false;
    link.send(concatBytes(Array.from({ length: 9 }, () => world.heartbeatFrame())));
    const waitingBytes = link.pendingBytes;
    expect(waitingBytes).toBeGreaterThan(30);
    expect(waitingBytes).toBeLessThan(60);
    expect(link.paused).toBe(true);
    expect(world.server.answers.takenBytes).toBe(waitingBytes);
    link.takes = true;
    link.take();
    expect(link.answers()).toEqual([0, 1, 2, 3, 4, 5, 6, 7, 8]);
    expect(link.paused).toBe(false);
    expect(world.server.answers.takenBytes).toBe(0);
  });

  it('release the unread responses of a closed connection', () => {
    const world = new ServerWorld();
    const link = world.connect();
    link.takes = false;
    link.send(world.heartbeatFrame());
    expect(world.server.answers.takenBytes).toBeGreaterThan(0);
    link.destroy();
    expect(world.server.answers.takenBytes).toBe(0);
  });
});

describe('timeouts', () => {
  it('close an idle connection, but not one with a parked request', async () => {
    const world = new ServerWorld({ idleMsMax: 600 * SECOND });
    const [silent, parked] = [world.connect(), world.connect()];
    parked.send(world.heartbeatFrame('park'));
    world.clock.advance(599 * SECOND);
    expect(silent.ended).toBeUndefined();
    world.clock.advance(3 * SECOND);
    expect([silent.ended, parked.ended]).toEqual(['destroy', undefined]);
    await world.answer('heartbeat');
    world.clock.advance(602 * SECOND);
    expect(parked.ended).toBe('destroy');
    expect(world.clock.pending).toBe(0);
  });

  it('close a connection whose request arrives too slowly, but not one at the minimum rate', () => {
    const world = new ServerWorld({ frameGraceMs: 10 * SECOND, frameBytesPerSecondMin: 100 });
    const [drip, steady] = [world.connect(), world.connect()];
    const begun = Uint8Array.of(0, 1, 0, 0, 0, 12);
    drip.send(begun);
    steady.send(begun);
    for (let second = 0; second < 30; second++) {
      drip.send(Uint8Array.of(0));
      steady.send(new Uint8Array(100));
      world.clock.advance(SECOND);
    }
    expect([drip.ended, steady.ended]).toEqual(['destroy', undefined]);
    expect(world.lines.join()).toContain('slower than 100 bytes a second');
    expect(world.metrics.connectionsClosed.get('slow-frame')).toBe(1);
  });

  it('do not count the time in which the broker has paused the client', async () => {
    const world = new ServerWorld({ frameGraceMs: 10 * SECOND, queuedRequestBytesMax: 100 });
    const waiting = world.connect();
    waiting.send(concatBytes([world.find('k'.repeat(100)), Uint8Array.of(0, 1, 0, 0, 0, 12)]));
    expect(waiting.paused).toBe(true);
    world.clock.advance(60 * SECOND);
    await world.answer('k'.repeat(100));
    world.clock.advance(9 * SECOND);
    expect(waiting.ended).toBeUndefined();
    world.clock.advance(9 * SECOND);
    expect(waiting.ended).toBe('destroy');
  });

  it('close a client that reads no responses, but not one that reads slowly', () => {
    const world = new ServerWorld({ outboundStallMsMax: 60 * SECOND });
    const [stuck, slow] = [world.connect(), world.connect()];
    for (const link of [stuck, slow]) {
      link.takes = false;
      for (let n = 0; n < 50; n++) link.send(world.heartbeatFrame());
    }
    for (let n = 0; n < 8; n++) {
      world.clock.advance(20 * SECOND);
      slow.take(1);
    }
    expect([stuck.ended, slow.ended]).toEqual(['destroy', undefined]);
    expect(world.metrics.connectionsClosed.get('stalled')).toBe(1);
  });
});

describe('connection limits', () => {
  it('accept connections up to the limit, and another after one closes', () => {
    const world = new ServerWorld({ connectionsMax: 2 });
    const links = [world.connect('10.0.0.1:1'), world.connect('10.0.0.2:1'), world.connect('10.0.0.3:1')];
    expect(links.map(({ ended }) => ended)).toEqual([undefined, undefined, 'destroy']);
    expect(world.lines[0]).toContain('max.connections (2) is reached');
    links[0]!.close();
    const next = world.connect();
    next.send(world.heartbeatFrame());
    expect(next.answers()).toEqual([0]);
    expect(world.metrics.connectionsOpen).toBe(2);
  });

  it('apply per host, with overrides', () => {
    const world = new ServerWorld({
      connectionsPerHostMax: 1,
      connectionsPerHostOverrides: new Map([['10.0.0.2', 2]]),
    });
    const from = (host: string): string | undefined => world.connect(`${host}:1`).ended;
    expect([from('10.0.0.1'), from('10.0.0.1'), from('10.0.0.2'), from('10.0.0.2'), from('10.0.0.2')]).toEqual([
      undefined,
      'destroy',
      undefined,
      undefined,
      'destroy',
    ]);
    expect(from('::1')).toBeUndefined();
    expect(world.lines.join()).toContain('max.connections.per.ip (1)');
  });

  it('limit new connections per second', () => {
    const world = new ServerWorld({ connectionsPerSecondMax: 2 });
    expect([world.connect(), world.connect(), world.connect()].map(({ ended }) => ended)).toEqual([
      undefined,
      undefined,
      'destroy',
    ]);
    world.clock.advance(SECOND);
    expect(world.connect().ended).toBeUndefined();
  });

  it('do not let clients flood the log', () => {
    const world = new ServerWorld({ connectionsMax: 0 });
    for (let n = 0; n < 500; n++) world.connect();
    expect(world.lines).toHaveLength(20);
    world.clock.advance(2 * SECOND);
    world.connect();
    expect(world.lines.slice(20)).toEqual([
      expect.stringContaining('480 similar log lines'),
      expect.stringContaining('refused'),
    ]);
  });
});

describe('closing', () => {
  it('rejects new connections, closes idle ones, and waits for requests in flight', async () => {
    const world = new ServerWorld();
    const [idle, busy] = [world.connect(), world.connect()];
    busy.send(concatBytes([world.heartbeatFrame('park'), world.heartbeatFrame()]));
    await world.server.stopListening();
    expect(world.connect().ended).toBe('destroy');
    let drained = false;
    const draining = world.server.drain().then(() => (drained = true));
    expect([idle.ended, busy.ended]).toEqual(['end', undefined]);
    idle.close();
    await settled();
    expect(drained).toBe(false);
    await world.answer('heartbeat');
    expect(busy.answers()).toEqual([0]); // The second had not started; its client retries on another broker.
    expect(busy.ended).toBe('end');
    busy.close();
    await draining;
    expect(world.server.budget.takenBytes).toBe(0);
  });

  it('does not wait indefinitely', async () => {
    const world = new ServerWorld({ drainMsMax: 5 * SECOND });
    const link = world.connect();
    link.send(world.heartbeatFrame('park'));
    const draining = world.server.drain();
    world.clock.advance(5 * SECOND);
    await draining;
    expect(link.ended).toBe('destroy');
    expect(world.clock.pending).toBe(0);
  });
});
