import { describe, expect, it } from '@jest/globals';
import { concatBytes } from '@trunkline/kernel';
import { encodeRequest, FindCoordinator, Metadata } from '@trunkline/kafka-protocol';
import { SECOND, ServerFixture } from '../../test/server-fixture.js';
import { IN_PROCESS_HOST } from './in-process-link.js';

function metadataFrame(topicCount: number): Uint8Array {
  const topics = Array.from({ length: topicCount }, () => ({ name: 't' }));
  return concatBytes(encodeRequest(Metadata, 1, { correlationId: 7, clientId: 'test' }, { topics }));
}

describe('an exhausted memory budget', () => {
  it('closes the largest stalled senders, and lets the others continue', () => {
    const fixture = new ServerFixture({ queuedRequestBytesMax: 4000 });
    const frame = fixture.heartbeatFrame('', 5000);
    const links = [3000, 1500, 100].map((bytes) => {
      const link = fixture.connect();
      link.send(frame.subarray(0, bytes));
      return link;
    });
    expect(links[2]!.paused).toBe(true);
    fixture.clock.advance(3 * SECOND);
    expect(links.map(({ ended }) => ended)).toEqual(['destroy', undefined, undefined]);
    expect(links[2]!.paused).toBe(false);
    expect(fixture.lines.join()).toContain('queued.max.request.bytes is reached');
  });

  it('closes a connection whose parked request holds it, but none that waits for the broker', () => {
    const fixture = new ServerFixture({ queuedRequestBytesMax: 1000 });
    const [parked, producing] = [fixture.connect(), fixture.connect()];
    parked.send(fixture.heartbeatFrame('park', 2000));
    producing.send(fixture.find('k'.repeat(3000)));
    fixture.clock.advance(3 * SECOND);
    expect([parked.ended, producing.ended]).toEqual(['destroy', undefined]);
  });

  it('closes readers only while unread responses exceed twice their budget', () => {
    const fixture = new ServerFixture({ queuedResponseBytesMax: 15 });
    const links = Array.from({ length: 5 }, () => fixture.connect());
    for (const link of links) {
      link.takes = false;
      link.send(fixture.heartbeatFrame()); // Each response has 10 bytes.
    }
    links[4]!.send(fixture.heartbeatFrame());
    expect(links[4]!.pendingBytes).toBe(10);
    fixture.clock.advance(3 * SECOND);
    expect(links.filter(({ ended }) => ended === 'destroy')).toHaveLength(2);
    expect(fixture.metrics.connectionsClosed.get('memory')).toBe(2);
  });
});

describe('the heap of requests', () => {
  it('closes a connection whose request has too many elements, and names the setting', () => {
    const fixture = new ServerFixture({ requestHeapBytesMax: 100_000 });
    const link = fixture.connect();
    link.send(metadataFrame(100));
    expect(link.answers()).toEqual([7]);
    link.send(metadataFrame(1000));
    expect(link.ended).toBe('end');
    expect(fixture.lines.join()).toMatch(/an array of 1000 elements.*trunkline\.request\.max\.heap\.bytes/);
  });

  it('makes a large request wait while others hold the heap, and lets small ones pass', async () => {
    const fixture = new ServerFixture({ heapBytesMax: 1000 });
    const [holder, large, small] = [fixture.connect(), fixture.connect(), fixture.connect()];
    holder.send(fixture.heartbeatFrame('park', 2000));
    large.send(metadataFrame(100));
    small.send(metadataFrame(1));
    expect([large.answers(), small.answers()]).toEqual([[], [7]]);
    await fixture.respond('heartbeat');
    fixture.deferred.shift()!();
    expect(large.answers()).toEqual([7]);
    expect([fixture.server.router.heap.takenBytes, fixture.server.budget.takenBytes]).toEqual([0, 0]);
  });
});

describe('a wide request that holds the heap', () => {
  it('makes other wide requests wait, but not ordinary ones', () => {
    const fixture = new ServerFixture({ heapBytesMax: 1_000_000 });
    const [holder, wide, ordinary] = [fixture.connect(), fixture.connect(), fixture.connect()];
    const coordinatorKeys = Array.from({ length: 10_000 }, () => 'k');
    holder.send(
      concatBytes(encodeRequest(FindCoordinator, 4, { correlationId: 1, clientId: '' }, { coordinatorKeys })),
    );
    fixture.deferred.shift()!();
    wide.send(metadataFrame(10_000));
    ordinary.send(metadataFrame(100));
    expect([wide.answers(), ordinary.answers()]).toEqual([[], [7]]);
  });
});

describe('the event loop', () => {
  function withSlowHeartbeats(): ServerFixture {
    const fixture = new ServerFixture();
    fixture.heartbeat = () => {
      fixture.clock.advance(30);
      return { errorCode: 0 };
    };
    return fixture;
  }

  it('runs expensive requests of all connections in turn, and cheap ones in between', () => {
    const fixture = withSlowHeartbeats();
    const [first, second, cheap] = [fixture.connect(), fixture.connect(), fixture.connect()];
    first.send(concatBytes([fixture.heartbeatFrame(), fixture.heartbeatFrame(), fixture.heartbeatFrame()]));
    second.send(fixture.heartbeatFrame());
    cheap.send(metadataFrame(1));
    expect([first.answers(), second.answers(), cheap.answers()]).toEqual([[0], [], [7]]);
    const iterations = [1, 2, 3].map(() => {
      fixture.deferred.shift()!();
      return [...first.answers(), ...second.answers()];
    });
    expect(iterations).toEqual([[1], [3], [2]]);
  });

  it('does not keep a short task behind many long ones', () => {
    const fixture = new ServerFixture();
    const { scheduler } = fixture.server;
    const order: string[] = [];
    const task = (name: string, ms: number) => () => {
      order.push(name);
      fixture.clock.advance(ms);
    };
    for (let n = 0; n < 4; n++) scheduler.enqueue(task('long', 100), 100);
    scheduler.enqueue(task('short', 5), 5);
    while (fixture.deferred.length > 0) fixture.deferred.shift()!();
    expect(order).toEqual(['long', 'short', 'long', 'long', 'long']);
  });

  it('still runs the produces that wait for a time slice when their connection closes', () => {
    const fixture = withSlowHeartbeats();
    const link = fixture.connect();
    link.send(concatBytes([fixture.heartbeatFrame(), fixture.find('a'), fixture.find('b')]));
    link.close();
    expect(fixture.waiting).toEqual([]);
    fixture.deferred.shift()!();
    expect(fixture.waiting.map(({ key }) => key)).toEqual(['a', 'b']);
    expect(fixture.metrics.connectionsOpen).toBe(0);
  });
});

describe('the connection limit', () => {
  it('counts only sockets against the descriptors', () => {
    const fixture = new ServerFixture({ socketsMax: 1 });
    const links = [
      fixture.connect(IN_PROCESS_HOST),
      fixture.connect(),
      fixture.connect(),
      fixture.connect(IN_PROCESS_HOST),
    ];
    expect(links.map(({ ended }) => ended)).toEqual([undefined, undefined, 'destroy', undefined]);
    expect(fixture.lines.join()).toContain('raise ulimit -n');
  });

  it('lets a new connection displace one that has never sent a request', () => {
    const fixture = new ServerFixture({ connectionsMax: 2 });
    const [client, silent] = [fixture.connect(), fixture.connect()];
    client.send(fixture.heartbeatFrame());
    fixture.clock.advance(SECOND);
    const links = [client, silent, fixture.connect(), fixture.connect()];
    expect(links.map(({ ended }) => ended)).toEqual([undefined, 'destroy', undefined, 'destroy']);
    expect(fixture.metrics.connectionsOpen).toBe(2);
  });
});
