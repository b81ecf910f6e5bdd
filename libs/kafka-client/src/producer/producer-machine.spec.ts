import { describe, expect, it } from '@jest/globals';
import { ProducerScript } from '../../test/producer-script.js';

const known = ProducerScript.known.bind(ProducerScript);
const warm = ProducerScript.warm.bind(ProducerScript);

describe('batches', () => {
  it('sends the records of one tick as one batch per partition and one request per broker', () => {
    const script = known({}, 2).add('a b', { partition: 0 }).add('c d', { partition: 1 }).pump();
    expect(script.text).toMatchInlineSnapshot(`
     "
     1> n1 t/0[a b] e0 s0, t/1[c d] e0 s0
     "
    `);
  });

  it('sends each batch to its leader', () => {
    const script = known({}, 2);
    script.leads('t', 1, 2, 1);
    script.add('a', { partition: 0 }).add('b', { partition: 1 }).pump();
    expect(script.text).toMatchInlineSnapshot(`
     "
     1> n1 t/0[a] e0 s0
     2> n2 t/1[b] e0 s0
     "
    `);
  });

  it('sends the first batch of an identity alone, and then up to five', () => {
    const script = known();
    for (const value of ['a', 'b', 'c']) script.send(value);
    script.respond(1);
    for (const value of ['d', 'e', 'f', 'g', 'h', 'i']) script.send(value);
    expect(script.text).toMatchInlineSnapshot(`
     "
     1> n1 t/0[a] e0 s0
     1< NONE
       a is 0@0
     2> n1 t/0[b c] e0 s1
     3> n1 t/0[d] e0 s3
     4> n1 t/0[e] e0 s4
     5> n1 t/0[f] e0 s5
     6> n1 t/0[g] e0 s6
     "
    `);
  });

  it('accumulates records while five batches are in flight and sends them as one', () => {
    const script = warm();
    for (const value of ['a', 'b', 'c', 'd', 'e', 'f', 'g', 'h']) script.send(value);
    script.respond(2);
    expect(script.text).toMatchInlineSnapshot(`
     "
     2> n1 t/0[a] e0 s1
     3> n1 t/0[b] e0 s2
     4> n1 t/0[c] e0 s3
     5> n1 t/0[d] e0 s4
     6> n1 t/0[e] e0 s5
     2< NONE
       a is 0@1
     7> n1 t/0[f g h] e0 s6
     "
    `);
  });

  it("stays within the broker's five-batch window while an older response is missing", () => {
    const script = warm();
    for (const value of ['a', 'b', 'c', 'd', 'e', 'f']) script.send(value);
    for (const request of [3, 4, 5, 6]) script.respond(request);
    expect(script.text).not.toContain('[f]');
    script.fail(2).wait(100).respond(7);
    expect(script.text.slice(script.text.indexOf('2<'))).toMatchInlineSnapshot(`
     "2< DISCONNECTED
     invalidates t/0
     wait 100
     7> n1 t/0[a] e0 s1
     7< NONE
       a is 0@5
     8> n1 t/0[f] e0 s6
     "
    `);
  });

  it('closes a batch at maxBatchBytes', () => {
    const script = warm({ maxBatchBytes: 300 });
    script.send(['x', 'y', 'z'].map((letter) => letter.repeat(100)).join(' '));
    expect(script.text).toMatchInlineSnapshot(`
     "
     2> n1 t/0[x*100] e0 s1
     3> n1 t/0[y*100] e0 s2
     4> n1 t/0[z*100] e0 s3
     "
    `);
  });

  it('sends a record larger than maxBatchBytes in its own batch', () => {
    const script = warm({ maxBatchBytes: 0 }).send('a b');
    expect(script.text).toMatchInlineSnapshot(`
     "
     2> n1 t/0[a] e0 s1
     3> n1 t/0[b] e0 s2
     "
    `);
  });

  it('starts another request at maxRequestBytes', () => {
    const script = known({ maxRequestBytes: 1_000 }, 2);
    script.add('x'.repeat(600), { partition: 0 }).add('y'.repeat(600), { partition: 1 }).pump();
    expect(script.text).toMatchInlineSnapshot(`
     "
     1> n1 t/0[x*600] e0 s0
     2> n1 t/1[y*600] e0 s0
     "
    `);
  });

  it('lingers only until a batch is full', () => {
    const script = warm({ lingerMs: 50, maxBatchBytes: 300 }).send('a');
    script.wait(49).send('b').wait(1);
    script.send(['x', 'y', 'z'].map((letter) => letter.repeat(100)).join(' '));
    expect(script.text).toMatchInlineSnapshot(`
     "
     wait 49
     wait 1
     2> n1 t/0[a b] e0 s1
     3> n1 t/0[x*100] e0 s3
     4> n1 t/0[y*100] e0 s4
     "
    `);
  });

  it('does not linger when it is flushed', () => {
    const script = warm({ lingerMs: 50 }).send('a');
    script.do((machine) => machine.flush(() => script.transcript.push('flushed')));
    script.respond(2);
    expect(script.text).toMatchInlineSnapshot(`
     "
     2> n1 t/0[a] e0 s1
     2< NONE
     flushed
       a is 0@1
     "
    `);
  });
});

describe('partitions', () => {
  it('maps equal keys to the partition that Java chooses', () => {
    const script = known({}, 50).send('x y', { key: 'a' });
    expect(script.text).toContain('t/24[x y]');
  });

  it('keeps keyless records of one tick together and then moves to the next partition', () => {
    const script = known({}, 3).send('a b').send('c d').send('e f').send('g h');
    expect(script.text).toMatchInlineSnapshot(`
     "
     1> n1 t/1[a b] e0 s0
     2> n1 t/2[c d] e0 s0
     3> n1 t/0[e f] e0 s0
     "
    `);
  });

  it('skips leaderless partitions for keyless records', () => {
    const script = known({}, 3);
    script.leads('t', 1, -1, 1);
    script.leads('t', 2, -1, 1);
    script.send('a').send('b');
    expect(script.text).toMatchInlineSnapshot(`
     "
     1> n1 t/0[a] e0 s0
     "
    `);
  });

  it('waits for an explicit partition that does not exist yet', () => {
    const script = known({}, 1).send('a', { partition: 2 });
    script.topic('t', 3);
    script.pump();
    expect(script.text).toMatchInlineSnapshot(`
     "
     looks up t
     1> n1 t/2[a] e0 s0
     "
    `);
  });

  it('uses partitions that were added', () => {
    const script = known({}, 1).send('x', { key: 'a' });
    script.topic('t', 50);
    script.send('y', { key: 'a' });
    expect(script.text).toContain('t/24[y]');
  });

  it('waits for an unknown topic and preserves order', () => {
    const script = ProducerScript.known({}, 0).send('a').send('b');
    script.do((machine) => machine.lookedUp(script.nowMs, 't')).wait(500);
    script.topic('t', 1);
    script.pump();
    expect(script.text).toMatchInlineSnapshot(`
     "
     looks up t
     wait 500
     looks up t
     1> n1 t/0[a b] e0 s0
     "
    `);
  });

  it('fails records for a topic that never appears', () => {
    const script = ProducerScript.known({ unknownTopicTimeoutMs: 500 }, 0).send('a');
    script.do((machine) => machine.lookedUp(script.nowMs, 't')).wait(500);
    expect(script.text).toMatchInlineSnapshot(`
     "
     looks up t
     wait 500
       a failed: [UNKNOWN_TOPIC_OR_PARTITION] topic t: the topic does not exist; create it first
     "
    `);
    expect(script.machine.isEmpty).toBe(true);
  });

  it('with waitsForMetadata, limits the wait for a topic only once a broker has responded', () => {
    const options = { unknownTopicTimeoutMs: 500, deliveryTimeoutMs: 2_000, waitsForMetadata: true };
    const silent = ProducerScript.known(options, 0).send('a');
    expect(silent.wait(1_999).text).not.toContain('failed');
    expect(silent.wait(1).text).toContain('a failed: [TIMED_OUT]');
    const missing = ProducerScript.known(options, 0).send('a').wait(600);
    missing.do((machine) => machine.lookedUp(missing.nowMs, 't'));
    expect(missing.wait(500).text).toContain('a failed: [UNKNOWN_TOPIC_OR_PARTITION]');
  });

  it('does not report a topic as missing if no broker has responded', () => {
    const script = ProducerScript.known({ deliveryTimeoutMs: 500 }, 0).send('a').wait(500);
    expect(script.text).toMatchInlineSnapshot(`
     "
     looks up t
     wait 500
       a failed: [TIMED_OUT] topic t: the topic's metadata could not be fetched: no broker has responded
     "
    `);
  });
});

describe('oversized batches', () => {
  it('splits a batch, preserves sequences and order, and builds smaller batches afterwards', () => {
    const script = warm().send('a b c d').send('e').respond(2, 'MESSAGE_TOO_LARGE');
    script.respond(3, 'OUT_OF_ORDER_SEQUENCE_NUMBER').wait(500).respond(4).respond(5).wait(500).respond(6);
    expect(script.text).toMatchInlineSnapshot(`
     "
     2> n1 t/0[a b c d] e0 s1
     3> n1 t/0[e] e0 s5
     2< MESSAGE_TOO_LARGE
     4> n1 t/0[a b] e0 s1
     3< OUT_OF_ORDER_SEQUENCE_NUMBER
     wait 500
     4< NONE
       a is 0@1
       b is 0@2
     5> n1 t/0[c d] e0 s3
     5< NONE
       c is 0@3
       d is 0@4
     6> n1 t/0[e] e0 s5
     wait 500
     6< NONE
       e is 0@5
     "
    `);
  });

  it('splits compressed batches too', () => {
    const script = warm({ compression: 'zstd' }).send('a b c').respond(2, 'RECORD_LIST_TOO_LARGE');
    script.respond(3, 'MESSAGE_TOO_LARGE').respond(4).respond(5);
    expect(script.text).toMatchInlineSnapshot(`
     "
     2> n1 t/0[a b c] e0 s1
     2< RECORD_LIST_TOO_LARGE
     3> n1 t/0[a b] e0 s1
     3< MESSAGE_TOO_LARGE
     4> n1 t/0[a] e0 s1
     4< NONE
       a is 0@1
     5> n1 t/0[b] e0 s2
     5< NONE
       b is 0@2
     6> n1 t/0[c] e0 s3
     "
    `);
  });

  it('fails a single oversized record with its size', () => {
    const script = warm().send('a').respond(2, 'MESSAGE_TOO_LARGE');
    expect(script.text).toMatchInlineSnapshot(`
     "
     2> n1 t/0[a] e0 s1
     2< MESSAGE_TOO_LARGE
       a failed: [MESSAGE_TOO_LARGE] topic t/0: a single record needs a batch of 69 bytes, which exceeds the topic's max.message.bytes; raise the topic's max.message.bytes, enable compression, or send smaller records
     "
    `);
  });

  it('completes a flush when all parts are complete', () => {
    const script = warm().send('a b');
    script.do((machine) => machine.flush(() => script.transcript.push('flushed')));
    script.respond(2, 'MESSAGE_TOO_LARGE').respond(3).respond(4);
    expect(script.text).toMatchInlineSnapshot(`
     "
     2> n1 t/0[a b] e0 s1
     2< MESSAGE_TOO_LARGE
     3> n1 t/0[a] e0 s1
     3< NONE
       a is 0@1
     4> n1 t/0[b] e0 s2
     4< NONE
     flushed
       b is 0@2
     "
    `);
    expect(script.machine.bufferedBytes).toBe(0);
  });
});
