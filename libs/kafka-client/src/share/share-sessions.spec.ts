import { describe, expect, it } from '@jest/globals';
import { Script, holding } from '../../test/share-script.js';
import { KafkaError } from '../error.js';

describe('share sessions', () => {
  it('open with epoch 0 and all partitions, then send only changes', () => {
    const script = new Script().assign('0@1 1@1').want().send().fetched(1);
    script.nowMs = 490;
    script.want().send().fetched(1);
    script.assign('1@1 2@1').want().send();
    expect(script.text).toMatchInlineSnapshot(`
     "1 < fetch 0 500 in 500 ms [0; 1]
     1 < fetch 1 500 in 500 ms"
    `);
  });

  it('fetch nothing without a pending poll', () => {
    expect(new Script().assign('0@1').send().wait().text).toBe('waits');
  });

  it('keep one request in flight per leader', () => {
    const script = new Script().assign('0@1 1@2').want().send().send();
    expect(script.text).toMatchInlineSnapshot(`
     "1 < fetch 0 500 in 500 ms [0]
     2 < fetch 0 500 in 500 ms [1]"
    `);
  });

  it('fetch from one leader at a time in record_limit mode', () => {
    const script = new Script({ acquireMode: 'record_limit' }).assign('0@1 1@2').want().send().send();
    script.nowMs = 250;
    script.fetched(1).send();
    script.nowMs = 490;
    script.fetched(2).want().send();
    expect(script.text).toMatchInlineSnapshot(`
     "1 < fetch 0 500 in 250 ms [0]
     2 < fetch 0 500 in 250 ms [1]
     1 < fetch 1 500 in 250 ms"
    `);
  });

  it('keep fetching from the other leaders in record_limit mode while one is silent', () => {
    const script = new Script({ acquireMode: 'record_limit' }).assign('0@1 1@2').want();
    const { sessions } = script;
    const dueAt = (nowMs: number) => sessions.next(nowMs).map(({ nodeId }) => nodeId);
    sessions.startPoll(Infinity, 0);
    expect(dueAt(0)).toEqual([1]);
    sessions.failed(1, new KafkaError('UNREACHABLE', 'no route'), 0);
    expect(dueAt(5_000)).toEqual([1, 2]);
    script.nowMs = 5_500;
    script.fetched(2);
    expect(dueAt(5_500)).toEqual([2]);
  });

  it('count missing responses as a failure 10 s after the first one, however old the last response is', () => {
    const { sessions } = new Script().assign('0@1').want().send();
    for (const nowMs of [60_000, 65_000]) sessions.failed(1, new KafkaError('DISCONNECTED', 'closed'), nowMs);
    expect(sessions.failure(69_999)).toBeUndefined();
    expect(sessions.failure(70_000)?.code).toBe('DISCONNECTED');
  });

  it('do not make a flush wait for a fetch without acknowledgements', () => {
    const { sessions } = new Script().assign('0@1').want().send();
    expect(sessions.isSettled(sessions.flush())).toBe(true);
  });

  it('piggyback acknowledgements on the next fetch and report their results', () => {
    const { script, records } = holding();
    script.sessions.acknowledge(records[0]!, 'accept');
    script.sessions.acknowledge(records[1]!, 'release');
    script.sessions.acknowledge(records[2]!, 'reject');
    script.want().send().fetched(1, [{}]);
    expect(script.text).toMatchInlineSnapshot(`
     "1 < fetch 1 500 in 500 ms [0 0-0=1 1-1=2 2-2=3]
     result 0: accept 0-0, release 1-1, reject 2-2: ok"
    `);
  });

  it('send acknowledgements separately on flush and track their completion', () => {
    const { script, records } = holding();
    script.sessions.acknowledge(records[0]!, 'accept');
    const flushed = script.sessions.flush();
    script.send();
    expect(script.sessions.isSettled(flushed)).toBe(false);
    script.acknowledged(1, [{ error: 'INVALID_RECORD_STATE' }]);
    expect(script.sessions.isSettled(flushed)).toBe(true);
    expect(script.text).toMatchInlineSnapshot(`
     "1 < acknowledge 1 [0 0-0=1]
     result 0: accept 0-0: INVALID_RECORD_STATE"
    `);
  });

  it('send a renewal immediately without a fetch and keep the record', () => {
    const { script, records } = holding();
    script.sessions.acknowledge(records[0]!, 'renew');
    script.want().send().acknowledged(1, [{}]);
    script.sessions.acknowledge(records[0]!, 'accept');
    script.send();
    expect(script.text).toMatchInlineSnapshot(`
     "1 < acknowledge 1 renews [0 0-0=4]
     result 0: renew 0-0: ok
     1 < fetch 2 500 in 500 ms [0 0-0=1]"
    `);
  });

  it('drop a record whose renewal was rejected', () => {
    const { script, records } = holding();
    script.sessions.acknowledge(records[0]!, 'renew');
    script.send().acknowledged(1, [{ error: 'INVALID_RECORD_STATE' }]);
    expect(() => script.sessions.acknowledge(records[0]!, 'accept')).toThrow(/INVALID_RECORD_STATE/);
  });

  it('reject a renewal if the broker does not support it', () => {
    const script = new Script()
      .assign('0@1')
      .want()
      .send()
      .fetched(1, [{ acquired: [[0, 0, 1]] }], undefined, 1);
    expect(() => script.sessions.acknowledge(script.take()[0]!, 'renew')).toThrow(/UNSUPPORTED_VERSION/);
  });

  it('retry acknowledgements after transient errors, up to a limit', () => {
    const { script, records } = holding();
    script.sessions.acknowledge(records[0]!, 'accept');
    const flushed = script.sessions.flush();
    script.send();
    for (let time = 0; time < 5; time++) {
      script
        .acknowledged(1, [{ error: 'COORDINATOR_NOT_AVAILABLE' }])
        .wait()
        .send();
      expect(script.sessions.isSettled(flushed)).toBe(false);
    }
    script.acknowledged(1, [{ error: 'COORDINATOR_NOT_AVAILABLE' }]);
    expect(script.sessions.isSettled(flushed)).toBe(true);
    expect(script.text).toMatchInlineSnapshot(`
     "1 < acknowledge 1 [0 0-0=1]
     wakes after 100 ms
     1 < acknowledge 2 [0 0-0=1]
     wakes after 200 ms
     1 < acknowledge 3 [0 0-0=1]
     wakes after 400 ms
     1 < acknowledge 4 [0 0-0=1]
     wakes after 800 ms
     1 < acknowledge 5 [0 0-0=1]
     wakes after 1000 ms
     1 < acknowledge 6 [0 0-0=1]
     result 0: accept 0-0: COORDINATOR_NOT_AVAILABLE"
    `);
  });

  it('fail acknowledgements sent to an old leader and follow the hint', () => {
    const { script, records } = holding();
    script.sessions.acknowledge(records[0]!, 'accept');
    script.sessions.flush();
    const leader = { leaderId: 2, leaderEpoch: 7 };
    script.send().acknowledged(1, [{ error: 'NOT_LEADER_OR_FOLLOWER', leader }]);
    script.assign('0@2').want().send();
    expect(script.text).toMatchInlineSnapshot(`
     "1 < acknowledge 1 [0 0-0=1]
     learns 0 is led by 2
     result 0: accept 0-0: NOT_LEADER_OR_FOLLOWER
     2 < fetch 0 500 in 500 ms [0]"
    `);
  });

  it('acknowledge records of an unassigned partition without fetching it again', () => {
    const { script, records } = holding();
    script.assign('0@1 1@1').want().send().fetched(1).assign('1@1');
    script.nowMs = 500;
    script.want().send().fetched(1);
    script.sessions.acknowledge(records[0]!, 'accept');
    script.want().wait();
    script.want().send();
    expect(script.lines.at(-1)).toBe('1 < fetch 3 500 in 500 ms [0 0-0=1] without 0');
  });

  it('close a session without partitions once none of its records is held', () => {
    const { script, records } = holding();
    script.assign('0@2').want().send();
    for (const record of records) script.sessions.acknowledge(record, 'accept');
    script.send().acknowledged(1, [{}]).send().acknowledged(1).send();
    expect(script.text).toMatchInlineSnapshot(`
     "2 < fetch 0 500 in 500 ms [0]
     1 < acknowledge 1 [0 0-4=1]
     result 0: accept 0-4: ok
     1 < acknowledge -1"
    `);
  });

  it.each(['SHARE_SESSION_NOT_FOUND', 'SHARE_SESSION_LIMIT_REACHED'] as const)(
    'reopen with backoff after %s',
    (error) => {
      const { script, records } = holding();
      script.sessions.acknowledge(records[0]!, 'accept');
      script.want(5_000).send().fetched(1, [], error).send().wait().send();
      script.sessions.acknowledge(records[1]!, 'accept');
      script.events();
      expect(script.lines).toEqual([
        '1 < fetch 1 500 in 500 ms [0 0-0=1]',
        'invalidates 0',
        `result 0: accept 0-0: ${error}`,
        'wakes after 100 ms',
        '1 < fetch 0 500 in 500 ms [0]',
        'result 0: accept 1-1: SHARE_SESSION_NOT_FOUND',
      ]);
    },
  );

  it.each(['INVALID_SHARE_SESSION_EPOCH', 'UNKNOWN_SERVER_ERROR'] as const)(
    'close a session before reopening it after %s',
    (error) => {
      const { script } = holding();
      script.want(5_000).send().fetched(1, [], error).wait().send().acknowledged(1).send();
      expect(script.lines.slice(1)).toEqual([
        'invalidates 0',
        'wakes after 100 ms',
        '1 < acknowledge -1',
        '1 < fetch 0 500 in 500 ms [0]',
      ]);
    },
  );

  it('report UNKNOWN_SERVER_ERROR only if it persists', () => {
    const script = new Script().assign('0@1').want(100_000);
    for (let time = 0; time < 12 && !script.text.includes('error'); time++) {
      script.send().fetched(1, [], 'UNKNOWN_SERVER_ERROR').wait().send().acknowledged(1);
    }
    expect(script.lines.filter((line) => line.startsWith('error'))).toEqual(['error UNKNOWN_SERVER_ERROR']);
    expect(script.lines.filter((line) => line.includes('fetch 0')).length).toBe(9);
  });

  it('lose held records with the connection and report it', () => {
    const { script, records } = holding();
    script.sessions.acknowledge(records[0]!, 'accept');
    script.want(5_000).send().fail(1);
    script.sessions.acknowledge(records[1]!, 'accept');
    script.events().wait().send();
    expect(script.text).toMatchInlineSnapshot(`
     "1 < fetch 1 500 in 500 ms [0 0-0=1]
     invalidates 0
     result 0: accept 0-0: DISCONNECTED
     result 0: accept 1-1: SHARE_SESSION_NOT_FOUND
     wakes after 100 ms
     1 < fetch 0 500 in 500 ms [0]"
    `);
  });

  it('report permanent partition errors and refresh metadata for the others', () => {
    const script = new Script().assign('0@1 1@1').want().send();
    script.fetched(1, [{ error: 'TOPIC_AUTHORIZATION_FAILED' }, { partition: 1, error: 'UNKNOWN_TOPIC_OR_PARTITION' }]);
    expect(script.lines.slice(1)).toEqual(['invalidates 1', 'error TOPIC_AUTHORIZATION_FAILED']);
  });

  it('back off after early empty responses', () => {
    const script = new Script().assign('0@1').want(100_000);
    for (let time = 0; time < 9; time++) script.send().fetched(1).wait();
    expect(script.lines.filter((line) => line.startsWith('wakes')).join('\n')).toMatchInlineSnapshot(`
     "wakes after 20 ms
     wakes after 40 ms
     wakes after 80 ms
     wakes after 160 ms
     wakes after 320 ms
     wakes after 640 ms
     wakes after 1000 ms
     wakes after 1000 ms
     wakes after 1000 ms"
    `);
  });

  it('back off if the acquired offsets contain no record', () => {
    const script = new Script().assign('0@1').want(100_000);
    for (let time = 0; time < 7; time++) {
      script.send().fetched(1, [{ acquired: [[10 + time, 10 + time, 1]] }]);
      script.take();
      script.wait();
    }
    expect(script.lines.filter((line) => /wakes|waits/.test(line)).join('\n')).toMatchInlineSnapshot(`
     "waits
     wakes after 2 ms
     wakes after 4 ms
     wakes after 8 ms
     wakes after 16 ms
     wakes after 32 ms
     wakes after 64 ms"
    `);
  });

  it('reject invalid acquired ranges and continue', () => {
    const script = new Script()
      .assign('0@1')
      .want()
      .send()
      .fetched(1, [{ acquired: [[4, 2, 1]] }]);
    expect(script.lines.slice(1)).toEqual(['error PROTOCOL_VIOLATION']);
  });

  it('report acknowledgements that a response omits', () => {
    const { script, records } = holding();
    script.sessions.acknowledge(records[0]!, 'accept');
    script.want().send().fetched(1);
    expect(script.lines.slice(1)).toEqual(['result 0: accept 0-0: UNKNOWN_SERVER_ERROR']);
  });

  it('return at most the requested count and fetch nothing while records are buffered', () => {
    const script = new Script()
      .assign('0@1')
      .want()
      .send()
      .fetched(1, [{ acquired: [[0, 4, 1]] }]);
    script.take(2);
    script.send();
    script.take(2);
    script.take(2);
    script.send();
    expect(script.text).toMatchInlineSnapshot(`
     "1 < fetch 0 500 in 500 ms [0]
     took 0x1 1x1
     took 2x1 3x1
     took 4x1
     1 < fetch 1 500 in 500 ms"
    `);
  });

  it('do not deliver records whose lock has expired', () => {
    const script = new Script()
      .assign('0@1')
      .want()
      .send()
      .fetched(1, [{ acquired: [[0, 4, 1]] }]);
    script.nowMs = 30_001;
    expect(script.take()).toEqual([]);
  });

  it('release buffered records of an unassigned partition', () => {
    const script = new Script()
      .assign('0@1 1@1')
      .want()
      .send()
      .fetched(1, [{ acquired: [[0, 4, 1]] }]);
    script.assign('1@1').send();
    expect(script.lines.at(-1)).toBe('1 < acknowledge 1 [0 0-4=2]');
  });

  it('fetch nothing at maxInFlightRecords', () => {
    const { script, records } = holding({ maxInFlightRecords: 5 });
    script.want().send();
    expect(script.lines).toEqual([]);
    for (const record of records.slice(0, 2)) script.sessions.acknowledge(record, 'accept');
    script.send();
    expect(script.lines).toEqual(['1 < fetch 1 2 in 500 ms [0 0-1=1]']);
  });

  it('drop a record long after its lock expired, so that the consumer is not blocked', () => {
    const { script, records } = holding({ maxInFlightRecords: 5 });
    script.nowMs = 35_001;
    script.want().send();
    expect(script.lines).toEqual(['1 < fetch 1 5 in 500 ms']);
    expect(() => script.sessions.acknowledge(records[0]!, 'accept')).toThrow(/INVALID_RECORD_STATE/);
  });

  it('keep the newer of two deliveries of a record', () => {
    const { script, records } = holding();
    script
      .want()
      .send()
      .fetched(1, [{ acquired: [[0, 0, 2]] }]);
    const [again] = script.take();
    expect(() => script.sessions.acknowledge(records[0]!, 'accept')).toThrow(/delivered again/);
    script.sessions.acknowledge(again!, 'accept');
    expect(script.sessions.buffer.heldCount).toBe(4);
  });

  it("reject unknown acknowledgement types and other consumers' records", () => {
    const { script, records } = holding();
    const { records: foreign } = holding();
    expect(() => script.sessions.acknowledge(records[0]!, 'toString' as 'accept')).toThrow(/MISUSE/);
    expect(() => script.sessions.acknowledge(foreign[0]!, 'accept')).toThrow(/MISUSE/);
  });

  it('close each session with its pending acknowledgements and let the broker release the rest', () => {
    const { script, records } = holding();
    script.sessions.acknowledge(records[0]!, 'accept');
    script.sessions.close();
    script.send();
    expect(script.sessions.isClosed).toBe(false);
    script.acknowledged(1, [{}]);
    expect(script.lines).toEqual(['1 < acknowledge -1 [0 0-0=1]', 'result 0: accept 0-0: ok']);
    expect(script.sessions.isClosed).toBe(true);
  });

  it('wait for the response in flight before closing', () => {
    const script = new Script().assign('0@1').want().send();
    script.sessions.close();
    script
      .send()
      .fetched(1, [{ acquired: [[0, 4, 1]] }])
      .send()
      .acknowledged(1);
    expect(script.lines.slice(1)).toEqual(['1 < acknowledge -1']);
    expect(script.sessions.isClosed).toBe(true);
  });
});
