import { describe, expect, it } from '@jest/globals';
import { ProducerScript } from '../../test/producer-script.js';

const known = ProducerScript.known.bind(ProducerScript);
const warm = ProducerScript.warm.bind(ProducerScript);

describe('retries', () => {
  it('resends a batch with the same sequence after a disconnect', () => {
    const script = warm().send('a b').fail(2).wait(150);
    expect(script.text).toMatchInlineSnapshot(`
     "
     2> n1 t/0[a b] e0 s1
     2< DISCONNECTED
     invalidates t/0
     wait 150
     3> n1 t/0[a b] e0 s1
     "
    `);
  });

  it('holds back later batches while an earlier one is retried, and preserves their order', () => {
    const script = warm().send('a').send('b').send('c');
    script.respond(2, 'NOT_ENOUGH_REPLICAS').respond(3, 'OUT_OF_ORDER_SEQUENCE_NUMBER');
    script.send('d').respond(4, 'OUT_OF_ORDER_SEQUENCE_NUMBER').wait(500);
    script.respond(5).wait(500).respond(6).wait(500).respond(7).respond(8);
    expect(script.text).toMatchInlineSnapshot(`
     "
     2> n1 t/0[a] e0 s1
     3> n1 t/0[b] e0 s2
     4> n1 t/0[c] e0 s3
     2< NOT_ENOUGH_REPLICAS
     3< OUT_OF_ORDER_SEQUENCE_NUMBER
     4< OUT_OF_ORDER_SEQUENCE_NUMBER
     wait 500
     5> n1 t/0[a] e0 s1
     5< NONE
       a is 0@1
     6> n1 t/0[b] e0 s2
     wait 500
     6< NONE
       b is 0@2
     7> n1 t/0[c] e0 s3
     8> n1 t/0[d] e0 s4
     wait 500
     7< NONE
       c is 0@3
     8< NONE
       d is 0@4
     "
    `);
  });

  it('retries on a new leader immediately', () => {
    const script = warm().send('a');
    script.respond(2, 'NOT_LEADER_OR_FOLLOWER', { leader: { nodeId: 2, epoch: 5, node: undefined } });
    script.leads('t', 0, 2, 5);
    script.pump();
    expect(script.text).toMatchInlineSnapshot(`
     "
     2> n1 t/0[a] e0 s1
     2< NOT_LEADER_OR_FOLLOWER
     learns t/0 n2
     3> n2 t/0[a] e0 s1
     "
    `);
  });

  it('sends a new leader only the oldest batch until it has acknowledged one', () => {
    const script = warm().send('a');
    script.leads('t', 0, 2, 5);
    script.send('b').respond(2, 'NOT_LEADER_OR_FOLLOWER').send('c').wait(150).respond(3).send('d');
    expect(
      script.text
        .trim()
        .split('\n')
        .filter((line) => /^\d[<>]/.test(line)),
    ).toEqual([
      '2> n1 t/0[a] e0 s1',
      '2< NOT_LEADER_OR_FOLLOWER',
      '3> n2 t/0[a] e0 s1',
      '3< NONE',
      '4> n2 t/0[b c] e0 s2',
      '5> n2 t/0[d] e0 s4',
    ]);
  });

  it('refreshes metadata after NOT_LEADER_OR_FOLLOWER without a hint', () => {
    const script = warm().send('a').respond(2, 'NOT_LEADER_OR_FOLLOWER').wait(150);
    expect(script.text).toMatchInlineSnapshot(`
     "
     2> n1 t/0[a] e0 s1
     2< NOT_LEADER_OR_FOLLOWER
     invalidates t/0
     wait 150
     3> n1 t/0[a] e0 s1
     "
    `);
  });

  it('waits while a partition has no leader', () => {
    const script = warm();
    script.leads('t', 0, -1, 1);
    script.send('a').wait(100);
    script.leads('t', 0, 2, 2);
    script.pump();
    expect(script.text).toMatchInlineSnapshot(`
     "
     invalidates t/0
     wait 100
     invalidates t/0
     2> n2 t/0[a] e0 s1
     "
    `);
  });

  it('treats a duplicate as written, with an unknown offset', () => {
    const script = warm().send('a').respond(2, 'DUPLICATE_SEQUENCE_NUMBER');
    expect(script.text).toMatchInlineSnapshot(`
     "
     2> n1 t/0[a] e0 s1
     2< DUPLICATE_SEQUENCE_NUMBER
       a is 0@-1
     "
    `);
  });

  it('retries a batch that the response omits', () => {
    const script = warm().send('a').leftOut(2).wait(150);
    expect(script.text).toMatchInlineSnapshot(`
     "
     2> n1 t/0[a] e0 s1
     2< nothing
     wait 150
     3> n1 t/0[a] e0 s1
     "
    `);
  });

  it('fails after deliveryTimeoutMs with the last error', () => {
    const script = warm({ deliveryTimeoutMs: 1_000 }).send('a').fail(2).wait(150).fail(3).wait(900);
    expect(script.text).toMatchInlineSnapshot(`
     "
     2> n1 t/0[a] e0 s1
     2< DISCONNECTED
     invalidates t/0
     wait 150
     3> n1 t/0[a] e0 s1
     3< DISCONNECTED
     invalidates t/0
     wait 900
       a failed: [TIMED_OUT] topic t/0: the record was not acknowledged within 1000 ms and may or may not have been written; last error: [DISCONNECTED] connection closed; raise deliveryTimeoutMs, or check the brokers
     "
    `);
    expect(script.machine.isEmpty).toBe(true);
    expect(script.machine.bufferedBytes).toBe(0);
  });

  it('gives each waiting record its own whole deliveryTimeoutMs', () => {
    const script = known({ deliveryTimeoutMs: 3_000 }).send('a').send('b').wait(50).send('c').wait(2_000).send('d');
    const failedAfter = (ms: number) =>
      script
        .wait(ms)
        .text.match(/\w(?= failed:)/g)
        ?.join('');
    expect([999, 1, 1_999, 1].map(failedAfter)).toEqual(['a', 'abc', 'abc', 'abcd']);
  });

  it('times out an in-flight batch and uses its late response only for sequencing', () => {
    const script = warm({ deliveryTimeoutMs: 1_000 }).send('a').wait(1_000).respond(2).send('b');
    expect(script.text).toMatchInlineSnapshot(`
     "
     2> n1 t/0[a] e0 s1
     wait 1000
       a failed: [TIMED_OUT] topic t/0: the record was not acknowledged within 1000 ms and may or may not have been written; raise deliveryTimeoutMs, or check the brokers
     2< NONE
     3> n1 t/0[b] e0 s2
     "
    `);
  });

  it('fails a batch after a permanent error', () => {
    const script = warm().send('a').respond(2, 'TOPIC_AUTHORIZATION_FAILED').send('b');
    expect(script.text).toMatchInlineSnapshot(`
     "
     2> n1 t/0[a] e0 s1
     2< TOPIC_AUTHORIZATION_FAILED
       a failed: [TOPIC_AUTHORIZATION_FAILED] topic t/0: the broker rejected the request; grant WRITE on the topic
     3> n1 t/0[b] e0 s1
     "
    `);
  });

  it('schedules a wake-up for the end of the backoff', () => {
    const script = warm().send('a').fail(2);
    expect(script.machine.wakeAtMs - script.nowMs).toBeGreaterThanOrEqual(80);
    expect(script.machine.wakeAtMs - script.nowMs).toBeLessThanOrEqual(120);
  });

  it('counts the loss of several in-flight batches as one failure', () => {
    const script = warm().send('a').send('b').send('c').send('d').fail(2).fail(3).fail(4).fail(5);
    expect(script.machine.wakeAtMs - script.nowMs).toBeLessThanOrEqual(120);
    script.nowMs += 120;
    script.do(() => {}).fail(6);
    expect(script.machine.wakeAtMs - script.nowMs).toBeGreaterThanOrEqual(160);
  });
});

describe('sequences', () => {
  it('requests a producer ID once, before sending anything', () => {
    const script = new ProducerScript().send('a').send('b');
    script.do((machine) => machine.setProducerId({ producerId: 7n, producerEpoch: 3 }));
    expect(script.text).toMatchInlineSnapshot(`
     "
     requests an id
     1> n1 t/0[a b] e3 s0
     "
    `);
  });

  it('fails everything if the producer ID is denied', () => {
    const script = new ProducerScript().send('a');
    script.do((machine) => {
      const error = script.errorOf('CLUSTER_AUTHORIZATION_FAILED');
      machine.producerIdFailed(script.nowMs, error);
    });
    expect(script.text).toMatchInlineSnapshot(`
     "
     requests an id
       a failed: [CLUSTER_AUTHORIZATION_FAILED] connection closed
     "
    `);
  });

  it('requests a producer ID again after a retriable error', () => {
    const script = new ProducerScript().send('a');
    script.do((machine) => machine.producerIdFailed(script.nowMs, script.errorOf('UNREACHABLE'))).wait(1_000);
    expect(script.text).toMatchInlineSnapshot(`
     "
     requests an id
     wait 1000
     requests an id
     "
    `);
  });

  it('bumps the epoch after a sequence error, once nothing is in flight', () => {
    const script = warm().send('a').send('b').respond(2, 'OUT_OF_ORDER_SEQUENCE_NUMBER').send('c');
    script.respond(3, 'OUT_OF_ORDER_SEQUENCE_NUMBER').wait(500).respond(4).wait(500);
    expect(script.text).toMatchInlineSnapshot(`
     "
     2> n1 t/0[a] e0 s1
     3> n1 t/0[b] e0 s2
     2< OUT_OF_ORDER_SEQUENCE_NUMBER
     3< OUT_OF_ORDER_SEQUENCE_NUMBER
     wait 500
     4> n1 t/0[a] e1 s0
     4< NONE
       a is 0@1
     5> n1 t/0[b] e1 s1
     6> n1 t/0[c] e1 s2
     wait 500
     "
    `);
  });

  it("bumps the epoch if the log has lost the producer's state", () => {
    const script = warm().send('a').respond(2, 'UNKNOWN_PRODUCER_ID', { logStartOffset: 9 }).wait(500);
    expect(script.text).toMatchInlineSnapshot(`
     "
     2> n1 t/0[a] e0 s1
     2< UNKNOWN_PRODUCER_ID
     wait 500
     3> n1 t/0[a] e1 s0
     "
    `);
  });

  it('bumps the epoch after INVALID_PRODUCER_EPOCH', () => {
    const script = warm().send('a').respond(2, 'INVALID_PRODUCER_EPOCH').wait(500);
    expect(script.text).toMatchInlineSnapshot(`
     "
     2> n1 t/0[a] e0 s1
     2< INVALID_PRODUCER_EPOCH
     wait 500
     3> n1 t/0[a] e1 s0
     "
    `);
  });

  it('requests a new ID when the epochs are exhausted', () => {
    const script = new ProducerScript();
    script.machine.setProducerId({ producerId: 7n, producerEpoch: 32_766 });
    script.send('w').respond(1).send('a').respond(2, 'OUT_OF_ORDER_SEQUENCE_NUMBER').wait(500);
    script.do((machine) => machine.setProducerId({ producerId: 8n, producerEpoch: 0 }));
    expect(script.text).toMatchInlineSnapshot(`
     "
     1> n1 t/0[w] e32766 s0
     1< NONE
       w is 0@0
     2> n1 t/0[a] e32766 s1
     2< OUT_OF_ORDER_SEQUENCE_NUMBER
     requests an id
     wait 500
     3> n1 t/0[a] id8 e0 s0
     "
    `);
  });

  it('reuses a sequence if the last batch was definitely not written', () => {
    const script = warm().send('a').respond(2, 'INVALID_RECORD').send('b');
    expect(script.text).toContain('t/0[b] e0 s1');
  });

  it('bumps the epoch if a rejected batch leaves a gap', () => {
    const script = warm().send('a').send('b').respond(2, 'INVALID_RECORD');
    script.respond(3, 'OUT_OF_ORDER_SEQUENCE_NUMBER').wait(500);
    expect(script.text).toMatchInlineSnapshot(`
     "
     2> n1 t/0[a] e0 s1
     3> n1 t/0[b] e0 s2
     2< INVALID_RECORD
       a failed: [INVALID_RECORD] topic t/0: the broker rejected the request; a compacted topic requires a key in every record
     3< OUT_OF_ORDER_SEQUENCE_NUMBER
     wait 500
     4> n1 t/0[b] e1 s0
     "
    `);
  });

  it('bumps the epoch after timing out a batch that may have been written', () => {
    const script = warm({ deliveryTimeoutMs: 1_000 }).send('a').fail(2).wait(1_000).send('b');
    expect(script.text).toContain('t/0[b] e1 s0');
  });

  it('wraps from 2147483647 to 0', () => {
    const script = known().send('w').respond(1);
    script.writer().nextSequence = 2_147_483_646;
    script.send('a b c').send('d');
    expect(script.text).toContain('t/0[a b c] e0 s2147483646');
    expect(script.text).toContain('t/0[d] e0 s1');
  });

  it('uses no sequences without idempotence', () => {
    const script = new ProducerScript({ idempotent: false }).send('a').send('b').fail(1).send('c').wait(500);
    expect(script.text).toMatchInlineSnapshot(`
     "
     1> n1 t/0[a] e-1 s-1
     2> n1 t/0[b] e-1 s-1
     1< DISCONNECTED
     invalidates t/0
     wait 500
     3> n1 t/0[a] e-1 s-1
     4> n1 t/0[c] e-1 s-1
     "
    `);
  });
});

describe('transactions', () => {
  const transactional = (): ProducerScript => {
    const script = new ProducerScript({ transactionalId: 'x' });
    script.machine.begin({ producerId: 7n, producerEpoch: 0 });
    return script;
  };

  it('sends nothing to a partition until it is added, and adds it once', () => {
    const script = transactional().do((machine) => machine.setImplicitAdd(false));
    script.send('a').send('b');
    script.do((machine) => machine.partitionAdded('t', 0));
    expect(script.text).toMatchInlineSnapshot(`
     "
     adds t/0
     1> n1 t/0[a b] e0 s0
     "
    `);
  });

  it('fails a batch after a sequence error', () => {
    const script = transactional().send('a').respond(1, 'OUT_OF_ORDER_SEQUENCE_NUMBER');
    expect(script.text).toMatchInlineSnapshot(`
     "
     1> n1 t/0[a] e0 s0
     1< OUT_OF_ORDER_SEQUENCE_NUMBER
       a failed: [OUT_OF_ORDER_SEQUENCE_NUMBER] topic t/0: the broker rejected the request; abort the transaction and retry it
     "
    `);
  });

  it('restarts at 0 under the same epoch if all its records were deleted', () => {
    const script = transactional().send('a').respond(1).send('b');
    script.respond(2, 'UNKNOWN_PRODUCER_ID', { logStartOffset: 9 }).wait(500);
    expect(script.text).toMatchInlineSnapshot(`
     "
     1> n1 t/0[a] e0 s0
     1< NONE
       a is 0@0
     2> n1 t/0[b] e0 s1
     2< UNKNOWN_PRODUCER_ID
     wait 500
     3> n1 t/0[b] e0 s0
     "
    `);
  });

  it('retries while the previous transaction is still completing', () => {
    const script = transactional().send('a').respond(1, 'CONCURRENT_TRANSACTIONS').wait(500);
    expect(script.text).toMatchInlineSnapshot(`
     "
     1> n1 t/0[a] e0 s0
     1< CONCURRENT_TRANSACTIONS
     wait 500
     2> n1 t/0[a] e0 s0
     "
    `);
  });
});
