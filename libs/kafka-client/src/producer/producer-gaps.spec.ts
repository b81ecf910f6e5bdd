import { describe, expect, it } from '@jest/globals';
import type { ErrorName } from '@trunkline/kafka-protocol';
import { ProducerScript } from '../../test/producer-script.js';

/** A partition with one acknowledged batch and two more that may have been written, the first of which timed out. */
function withGap(): ProducerScript {
  return ProducerScript.warm({ deliveryTimeoutMs: 1_000 }).send('a').wait(500).send('b').fail(2).fail(3).wait(500);
}

describe('after a sequence gap', () => {
  it('resolves a batch that may have been written before bumping the epoch', () => {
    const script = withGap().send('c').respond(4);
    expect(script.text).toMatchInlineSnapshot(`
     "
     2> n1 t/0[a] e0 s1
     wait 500
     3> n1 t/0[b] e0 s2
     2< DISCONNECTED
     invalidates t/0
     3< DISCONNECTED
     invalidates t/0
     wait 500
       a failed: [TIMED_OUT] topic t/0: the record was not acknowledged within 1000 ms and may or may not have been written; last error: [DISCONNECTED] connection closed; raise deliveryTimeoutMs, or check the brokers
     4> n1 t/0[b] e0 s2
     4< NONE
       b is 0@1
     5> n1 t/0[c] e1 s0
     "
    `);
  });

  it('resends under a new epoch what the broker rejects because of the gap', () => {
    const script = withGap().send('c').respond(4, 'OUT_OF_ORDER_SEQUENCE_NUMBER').wait(450).respond(5);
    expect(script.text).toMatchInlineSnapshot(`
     "
     2> n1 t/0[a] e0 s1
     wait 500
     3> n1 t/0[b] e0 s2
     2< DISCONNECTED
     invalidates t/0
     3< DISCONNECTED
     invalidates t/0
     wait 500
       a failed: [TIMED_OUT] topic t/0: the record was not acknowledged within 1000 ms and may or may not have been written; last error: [DISCONNECTED] connection closed; raise deliveryTimeoutMs, or check the brokers
     4> n1 t/0[b] e0 s2
     4< OUT_OF_ORDER_SEQUENCE_NUMBER
     wait 450
     5> n1 t/0[b] e1 s0
     5< NONE
       b is 0@1
     6> n1 t/0[c] e1 s1
     "
    `);
  });
});

describe('the sequence of a timed-out batch', () => {
  const nextAfter = (code: ErrorName): string | undefined => {
    const script = ProducerScript.warm({ deliveryTimeoutMs: 1_000 }).send('a').respond(2, code).wait(1_000).send('b');
    return script.transcript.findLast((line) => line.includes('[b]'));
  };

  it.each([
    'NOT_LEADER_OR_FOLLOWER',
    'KAFKA_STORAGE_ERROR',
    'UNKNOWN_TOPIC_OR_PARTITION',
    'UNKNOWN_SERVER_ERROR',
    'REQUEST_TIMED_OUT',
    'NOT_ENOUGH_REPLICAS_AFTER_APPEND',
  ] as const)(
    'is not reused after %s, since the log may hold it and would treat the next batch as a duplicate',
    (code) => {
      expect(nextAfter(code)).toBe('3> n1 t/0[b] e1 s0');
    },
  );

  it('is reused if no log can hold it', () => {
    expect(nextAfter('NOT_ENOUGH_REPLICAS')).toBe('3> n1 t/0[b] e0 s1');
  });
});
