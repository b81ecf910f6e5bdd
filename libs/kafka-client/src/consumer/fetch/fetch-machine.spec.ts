import { describe, expect, it } from '@jest/globals';
import { FetchScript, ONE, TWO, batchAt, code } from '../../../test/fetch-script.js';

describe('FetchMachine', () => {
  it('opens a session and then sends only changes', () => {
    const script = new FetchScript().image(TWO).add('t', 0, 5).add('t', 1, 0).work();
    script.respond('1.0', { t: { 0: { records: batchAt(5, 2) } } });
    script.respond('1.0', {});
    expect(script.transcript).toMatchInlineSnapshot(`
     "> image t n1e1 n1e1
     > add t/0 at 5
     > add t/1 at 0
       1.0 session 0:0 wait 500: t/0@5 t/1@0
     > 1.0 returns t/0 with records
       t/0 has 5 6, next 7
       1.0 session 500:1 wait 500: t/0@7
     > 1.0 returns nothing
       1.0 session 500:2 wait 500: unchanged"
    `);
  });

  it('does not forget a partition that is removed and added again', () => {
    const script = new FetchScript().image(TWO).add('t', 0, 5).add('t', 1, 0).work();
    script.respond('1.0', {});
    // The long poll is about to end, so the partition waits and joins the next main fetch.
    script.wait(495).do('remove t/1', (machine) => machine.remove(machine.stateOf('t', 1)!));
    script.add('t', 1, 0).work();
    script.wait(5).respond('1.0', {});
    expect(script.transcript).toMatchInlineSnapshot(`
     "> image t n1e1 n1e1
     > add t/0 at 5
     > add t/1 at 0
       1.0 session 0:0 wait 500: t/0@5 t/1@0
     > 1.0 returns nothing
       1.0 session 500:1 wait 500: unchanged
     > 495 ms later
     > remove t/1
     > add t/1 at 0
       wake at 510
     > 5 ms later
       wake at 510
     > 1.0 returns nothing
       1.0 session 500:2 wait 500: t/1@0"
    `);
  });

  it('does not wait twice for a late fetch because of floating-point rounding', () => {
    // (502.3 + 10) - 502.3 is less than 10.
    const script = new FetchScript().image(TWO).wait(2.3).add('t', 0, 5).work().wait(500).add('t', 1, 0);
    const { wakeAtMs } = script.machine.work(script.nowMs);
    expect(script.machine.work(wakeAtMs!)).toMatchObject({ fetches: [{ connectionIndex: 1 }], wakeAtMs: undefined });
  });

  it('opens a new session without backoff when the broker has lost it', () => {
    const script = new FetchScript().image(ONE).add('t', 0, 5).work();
    script.respond('1.0', {});
    script.respond('1.0', {}, code('FETCH_SESSION_ID_NOT_FOUND'));
    script.respond('1.0', {});
    script.respond('1.0', {}, code('INVALID_FETCH_SESSION_EPOCH'));
    expect(script.transcript).toMatchInlineSnapshot(`
     "> image t n1e1
     > add t/0 at 5
       1.0 session 0:0 wait 500: t/0@5
     > 1.0 returns nothing
       1.0 session 500:1 wait 500: unchanged
     > 1.0 returns FETCH_SESSION_ID_NOT_FOUND
       1.0 session 0:0 wait 500: t/0@5
     > 1.0 returns nothing
       1.0 session 500:1 wait 500: unchanged
     > 1.0 returns INVALID_FETCH_SESSION_EPOCH
       1.0 session 500:0 wait 500: t/0@5"
    `);
  });

  it('continues without a session if the broker creates none', () => {
    const script = new FetchScript().image(ONE).add('t', 0, 5).work();
    script.respond('1.0', { t: { 0: { records: batchAt(5, 1) } } }, { sessionId: 0 });
    expect(script.transcript).toMatchInlineSnapshot(`
     "> image t n1e1
     > add t/0 at 5
       1.0 session 0:0 wait 500: t/0@5
     > 1.0 returns t/0 with records
       t/0 has 5, next 6
       1.0 session 0:0 wait 500: t/0@6"
    `);
  });

  it('fetches a partition added during a long poll on a side connection, then merges it into the main fetch', () => {
    const script = new FetchScript().image(TWO).add('t', 0, 5).work();
    script.wait(100.25).add('t', 1, 0).work();
    script.respond('1.1', { t: { 1: { records: batchAt(0, 1) } } });
    script.wait(394.75).respond('1.1', {});
    script.wait(5).respond('1.0', {});
    expect(script.transcript).toMatchInlineSnapshot(`
     "> image t n1e1 n1e1
     > add t/0 at 5
       1.0 session 0:0 wait 500: t/0@5
     > 100.25 ms later
     > add t/1 at 0
       1.1 session 0:-1 wait 400: t/1@0
     > 1.1 returns t/1 with records
       t/1 has 0, next 1
       1.1 session 0:-1 wait 400: t/1@1
     > 394.75 ms later
     > 1.1 returns nothing
       wake at 510
     > 5 ms later
       wake at 510
     > 1.0 returns nothing
       1.0 session 500:1 wait 500: t/1@1"
    `);
  });

  it('closes the last side connection when all connections are in a long poll', () => {
    const four = { t: { partitions: [1, 1, 1, 1].map((leader) => ({ leader, epoch: 1 })) } };
    const script = new FetchScript().image(four).add('t', 0, 0).work();
    for (const partition of [1, 2, 3]) script.add('t', partition, 0).work();
    expect(script.transcript).toMatchInlineSnapshot(`
     "> image t n1e1 n1e1 n1e1 n1e1
     > add t/0 at 0
       1.0 session 0:0 wait 500: t/0@0
     > add t/1 at 0
       1.1 session 0:-1 wait 500: t/1@0
     > add t/2 at 0
       1.2 session 0:-1 wait 500: t/2@0
     > add t/3 at 0
       close 1.2
       1.2 session 0:-1 wait 500: t/3@0 t/2@0"
    `);
  });

  it('omits a full partition until half of its buffer is drained', () => {
    const bytes = batchAt(0, 10);
    const script = new FetchScript({ maxPartitionPrefetchBytes: bytes.byteLength }).image(TWO);
    script.add('t', 0, 0).add('t', 1, 0).work();
    script.respond('1.0', { t: { 0: { records: bytes } } });
    const drain = (part: number): void => {
      script.do(`drain 1/${part}`, (machine) =>
        machine.drained(machine.stateOf('t', 0)!, Math.ceil(bytes.byteLength / part)),
      );
    };
    drain(3);
    drain(3);
    expect(script.transcript).toMatchInlineSnapshot(`
     "> image t n1e1 n1e1
     > add t/0 at 0
     > add t/1 at 0
       1.0 session 0:0 wait 500: t/0@0 t/1@0
     > 1.0 returns t/0 with records
       t/0 has 0 1 2 3 4 5 6 7 8 9, next 10
       1.0 session 500:1 wait 500: unchanged forget t/0
     > drain 1/3
     > drain 1/3
       1.1 session 0:-1 wait 500: t/0@10"
    `);
  });

  it('limits each partition to its share near the total limit and never starves empty ones', () => {
    const bytes = batchAt(0, 10);
    const script = new FetchScript({ maxPrefetchBytes: bytes.byteLength * 2 }).image(TWO);
    script.add('t', 0, 0).add('t', 1, 0).work();
    script.respond('1.0', { t: { 0: { records: bytes } } });
    script.respond('1.0', { t: { 1: { records: bytes } } });
    expect(script.transcript).toMatchInlineSnapshot(`
     "> image t n1e1 n1e1
     > add t/0 at 0
     > add t/1 at 0
       1.0 session 0:0 wait 500: t/0@0 t/1@0
     > 1.0 returns t/0 with records
       t/0 has 0 1 2 3 4 5 6 7 8 9, next 10
       1.0 session 500:1 wait 500: t/1@0 forget t/0
     > 1.0 returns t/1 with records
       t/1 has 0 1 2 3 4 5 6 7 8 9, next 10"
    `);
  });

  it('stops fetching a paused partition until it is resumed', () => {
    const script = new FetchScript().image(TWO).add('t', 0, 0).add('t', 1, 0).work();
    script.do('pause t/0', (machine) => (machine.stateOf('t', 0)!.isPaused = true));
    script.respond('1.0', { t: { 0: { records: batchAt(0, 1) } } });
    script.do('resume t/0', (machine) => (machine.stateOf('t', 0)!.isPaused = false));
    expect(script.transcript).toMatchInlineSnapshot(`
     "> image t n1e1 n1e1
     > add t/0 at 0
     > add t/1 at 0
       1.0 session 0:0 wait 500: t/0@0 t/1@0
     > pause t/0
     > 1.0 returns t/0 with records
       t/0 has 0, next 1
       1.0 session 500:1 wait 500: unchanged forget t/0
     > resume t/0
       1.1 session 0:-1 wait 500: t/0@1"
    `);
  });

  it('discards records for the old position after a seek and fetches the new one immediately', () => {
    const script = new FetchScript().image(ONE).add('t', 0, 0).work();
    script.wait(50).do('seek t/0 to 40', (machine) => machine.seek(machine.stateOf('t', 0)!, 40, -1));
    script.respond('1.0', { t: { 0: { records: batchAt(0, 1) } } });
    script.respond('1.1', { t: { 0: { records: batchAt(40, 1) } } });
    expect(script.transcript).toMatchInlineSnapshot(`
     "> image t n1e1
     > add t/0 at 0
       1.0 session 0:0 wait 500: t/0@0
     > 50 ms later
     > seek t/0 to 40
       1.1 session 0:-1 wait 450: t/0@40
     > 1.0 returns t/0 with records
     > 1.1 returns t/0 with records
       t/0 has 40, next 41
       1.0 session 500:1 wait 500: t/0@41"
    `);
  });

  it('emits nothing for a removed partition', () => {
    const script = new FetchScript().image(TWO).add('t', 0, 0).add('t', 1, 0).work();
    script.do('remove t/0', (machine) => machine.remove(machine.stateOf('t', 0)!));
    script.respond('1.0', { t: { 0: { records: batchAt(0, 1) } } });
    expect(script.transcript).toMatchInlineSnapshot(`
     "> image t n1e1 n1e1
     > add t/0 at 0
     > add t/1 at 0
       1.0 session 0:0 wait 500: t/0@0 t/1@0
     > remove t/0
     > 1.0 returns t/0 with records
       1.0 session 500:1 wait 500: unchanged forget t/0"
    `);
  });

  it('drops records below the position and unrequested partitions', () => {
    const script = new FetchScript().image(ONE).add('t', 0, 12).work();
    script.respond('1.0', { t: { 0: { records: batchAt(10, 5) }, 7: { records: batchAt(0, 1) } }, other: { 0: {} } });
    expect(script.transcript).toMatchInlineSnapshot(`
     "> image t n1e1
     > add t/0 at 12
       1.0 session 0:0 wait 500: t/0@12
     > 1.0 returns t/0 with records t/7 with records other/0
       t/0 has 12 13 14, next 15
       1.0 session 500:1 wait 500: t/0@15"
    `);
  });
});
