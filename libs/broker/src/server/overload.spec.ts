import { describe, expect, it } from '@jest/globals';
import { concatBytes } from '@trunkline/kernel';
import { encodeRequest, FindCoordinator, Metadata } from '@trunkline/protocol';
import { SECOND, ServerWorld } from '../../test/server-world.js';
import { IN_PROCESS_HOST } from './in-process-link.js';

function metadataFrame(topicCount: number): Uint8Array {
  const topics = Array.from({ length: topicCount }, () => ({ name: 't' }));
  return concatBytes(encodeRequest(Metadata, 1, { correlationId: 7, clientId: 'test' }, { topics }));
}

describe('an exhausted memory budget', () => {
  it('closes the largest stalled senders, and lets the others continue', () => {
    const world = new ServerWorld({ queuedRequestBytesMax: 4000 });
    const frame = world.heartbeatFrame('', 5000);
    const links = [3000, 1500, 100].map((bytes) => {
      const link = world.connect();
      link.send(frame.subarray(0, bytes));
      return link;
    });
    expect(links[2]!.paused).toBe(true);
    world.clock.advance(3 * SECOND);
    expect(links.map(({ ended }) => ended)).toEqual(['destroy', undefined, undefined]);
    expect(links[2]!.paused).toBe(false);
    expect(world.lines.join()).toContain('queued.max.request.bytes is reached');
  });

  it('closes a connection whose parked request holds it, but none that waits for the broker', () => {
    const world = new ServerWorld({ queuedRequestBytesMax: 1000 });
    const [parked, producing] = [world.connect(), world.connect()];
    parked.send(world.heartbeatFrame('park', 2000));
    producing.send(world.find('k'.repeat(3000)));
    world.clock.advance(3 * SECOND);
    expect([parked.ended, producing.ended]).toEqual(['destroy', undefined]);
  });

  it('closes readers only while unread responses exceed twice their budget', () => {
    const world = new ServerWorld({ queuedResponseBytesMax: 15 });
    const links = Array.from({ length: 5 }, () => world.connect());
    for (const link of links) {
      link.takes = false;
      link.send(world.heartbeatFrame()); // Each response has 10 bytes.
    }
    links[4]!.send(world.heartbeatFrame());
    expect(links[4]!.pendingBytes).toBe(10);
    world.clock.advance(3 * SECOND);
    expect(links.filter(({ ended }) => ended === 'destroy')).toHaveLength(2);
    expect(world.metrics.connectionsClosed.get('memory')).toBe(2);
  });
});

describe('the heap of requests', () => {
  it('closes a connection whose request has too many elements, and names the setting', () => {
    const world = new ServerWorld({ requestHeapBytesMax: 100_000 });
    const link = world.connect();
    link.send(metadataFrame(100));
    expect(link.answers()).toEqual([7]);
    link.send(metadataFrame(1000));
    expect(link.ended).toBe('end');
    expect(world.lines.join()).toMatch(/an array of 1000 elements.*trunkline\.request\.max\.heap\.bytes/);
  });

  it('makes a large request wait while others hold the heap, and lets small ones pass', async () => {
    const world = new ServerWorld({ heapBytesMax: 1000 });
    const [holder, large, small] = [world.connect(), world.connect(), world.connect()];
    holder.send(world.heartbeatFrame('park', 2000));
    large.send(metadataFrame(100));
    small.send(metadataFrame(1));
    expect([large.answers(), small.answers()]).toEqual([[], [7]]);
    await world.answer('heartbeat');
    world.deferred.shift()!();
    expect(large.answers()).toEqual([7]);
    expect([world.server.router.heap.takenBytes, world.server.budget.takenBytes]).toEqual([0, 0]);
  });
});

describe('a wide request that holds the heap', () => {
  it('makes other wide requests wait, but not ordinary ones', () => {
    const world = new ServerWorld({ heapBytesMax: 1_000_000 });
    const [holder, wide, ordinary] = [world.connect(), world.connect(), world.connect()];
    const coordinatorKeys = Array.from({ length: 10_000 }, () => 'k');
    holder.send(
      concatBytes(encodeRequest(FindCoordinator, 4, { correlationId: 1, clientId: '' }, { coordinatorKeys })),
    );
    world.deferred.shift()!();
    wide.send(metadataFrame(10_000));
    ordinary.send(metadataFrame(100));
    expect([wide.answers(), ordinary.answers()]).toEqual([[], [7]]);
  });
});

describe('the event loop', () => {
  function worldWithSlowHeartbeats(): ServerWorld {
    const world = new ServerWorld();
    world.heartbeat = () => {
      world.clock.advance(30);
      return { errorCode: 0 };
    };
    return world;
  }

  it('runs expensive requests of all connections in turn, and cheap ones in between', () => {
    const world = worldWithSlowHeartbeats();
    const [first, second, cheap] = [world.connect(), world.connect(), world.connect()];
    first.send(concatBytes([world.heartbeatFrame(), world.heartbeatFrame(), world.heartbeatFrame()]));
    second.send(world.heartbeatFrame());
    cheap.send(metadataFrame(1));
    expect([first.answers(), second.answers(), cheap.answers()]).toEqual([[0], [], [7]]);
    const iterations = [1, 2, 3].map(() => {
      world.deferred.shift()!();
      return [...first.answers(), ...second.answers()];
    });
    expect(iterations).toEqual([[1], [3], [2]]);
  });

  it('does not keep a short task behind many long ones', () => {
    const world = new ServerWorld();
    const { scheduler } = world.server;
    const order: string[] = [];
    const task = (name: string, ms: number) => () => {
      order.push(name);
      world.clock.advance(ms);
    };
    for (let n = 0; n < 4; n++) scheduler.enqueue(task('long', 100), 100);
    scheduler.enqueue(task('short', 5), 5);
    while (world.deferred.length > 0) world.deferred.shift()!();
    expect(order).toEqual(['long', 'short', 'long', 'long', 'long']);
  });

  it('still runs the produces that wait for a time slice when their connection closes', () => {
    const world = worldWithSlowHeartbeats();
    const link = world.connect();
    link.send(concatBytes([world.heartbeatFrame(), world.find('a'), world.find('b')]));
    link.close();
    expect(world.waiting).toEqual([]);
    world.deferred.shift()!();
    expect(world.waiting.map(({ key }) => key)).toEqual(['a', 'b']);
    expect(world.metrics.connectionsOpen).toBe(0);
  });
});

describe('the connection limit', () => {
  it('counts only sockets against the descriptors', () => {
    const world = new ServerWorld({ socketsMax: 1 });
    const links = [world.connect(IN_PROCESS_HOST), world.connect(), world.connect(), world.connect(IN_PROCESS_HOST)];
    expect(links.map(({ ended }) => ended)).toEqual([undefined, undefined, 'destroy', undefined]);
    expect(world.lines.join()).toContain('raise ulimit -n');
  });

  it('lets a new connection displace one that has never sent a request', () => {
    const world = new ServerWorld({ connectionsMax: 2 });
    const [client, silent] = [world.connect(), world.connect()];
    client.send(world.heartbeatFrame());
    world.clock.advance(SECOND);
    const links = [client, silent, world.connect(), world.connect()];
    expect(links.map(({ ended }) => ended)).toEqual([undefined, 'destroy', undefined, 'destroy']);
    expect(world.metrics.connectionsOpen).toBe(2);
  });
});
