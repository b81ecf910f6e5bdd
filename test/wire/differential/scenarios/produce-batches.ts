import { utf8 } from '@trunkline/kernel';
import { AT, batch, broken, fetch, recordBatches, patched, produce } from '../batches.js';
import type { Conversation } from '../conversation.js';
import { type Scenario, intentionalDifference, scenarios } from '../scenario.js';
import { type TopicOptions, createTopic } from '../topics.js';

/** A scenario that produces the bytes to a new topic in two versions: one with per-record errors and one without. */
const produces =
  (base: string, bytes: Uint8Array, options: TopicOptions = {}) =>
  async (conversation: Conversation): Promise<void> => {
    const client = await conversation.connect();
    const topic = await createTopic(conversation, client, `batch-${base}`, options);
    await produce(conversation, client, 'new', topic, bytes, { version: 11 });
    await produce(conversation, client, 'old', topic, bytes, { version: 7 });
    await recordBatches(conversation, client, 'log', topic);
  };

const two = batch(['a', 'b']);
const compressed = batch(['a'.repeat(200), 'b'.repeat(200)], { compression: 'gzip' });
const compacted = { configs: { 'cleanup.policy': 'compact' } };
const keyed = { key: utf8('k'), value: utf8('v'), timestampMs: Date.now() };
const unkeyed = { value: utf8('v'), timestampMs: Date.now() };
const small = { configs: { 'max.message.bytes': '200' } };

const codec = (bits: number): Uint8Array => patched(two, AT.attributes, 0, bits);

const EQUAL = scenarios('produce', {
  'a wrong CRC': produces('crc', broken(two, AT.crc, 1, 2, 3, 4)),
  'a wrong CRC in a compressed batch': produces('crc-packed', broken(compressed, AT.crc, 1, 2, 3, 4)),
  'magic 0': produces('magic-0', patched(two, AT.magic, 0)),
  'magic 1': produces('magic-1', patched(two, AT.magic, 1)),
  'magic 3': produces('magic-3', patched(two, AT.magic, 3)),
  'no batch': produces('none', new Uint8Array(0)),
  'a batch without records': produces('empty', batch([])),
  'bytes that are not a batch': produces('few', new Uint8Array([1, 2, 3])),
  'a truncated header': produces('header', two.subarray(0, 40)),
  'a truncated batch': produces('early', two.subarray(0, two.byteLength - 3)),
  'a length beyond the end of the data': produces('length', patched(two, AT.length, 0, 0, 4, 0)),
  'a length that is too short for a header': produces('short', patched(two, AT.length, 0, 0, 0, 5)),
  'a negative length': produces('negative-length', patched(two, AT.length, 0xff, 0xff, 0xff, 0xff)),
  'trailing bytes after the batch': produces('behind', new Uint8Array([...two, 0, 0, 0])),
  'a record count that is too high': produces('more', patched(two, AT.count, 0, 0, 0, 3)),
  'a record count that is too low': produces('fewer', patched(two, AT.count, 0, 0, 0, 1)),
  'a negative record count': produces('negative-count', patched(two, AT.count, 0xff, 0xff, 0xff, 0xfe)),
  'a last offset delta that does not match the record count': produces(
    'delta',
    patched(two, AT.lastOffsetDelta, 0, 0, 0, 5),
  ),
  'a record count and last offset delta that match each other but not the records': produces(
    'agree',
    patched(patched(two, AT.count, 0, 0, 0, 3), AT.lastOffsetDelta, 0, 0, 0, 2),
  ),
  'a record count that is too high, compressed': produces(
    'more-packed',
    patched(patched(compressed, AT.count, 0, 0, 0, 3), AT.lastOffsetDelta, 0, 0, 0, 2),
  ),
  'a gap in the offset deltas': produces(
    'gap',
    batch([
      { value: null, timestampMs: Date.now() },
      { value: null, timestampMs: Date.now(), offsetDelta: 4 },
    ]),
  ),
  'a base offset that is not 0': produces('base', batch(['a'], { baseOffset: 5 })),
  'a base offset that is negative': produces('base-negative', batch(['a'], { baseOffset: -1 })),
  'a client’s leader epoch is overwritten': async (conversation) => {
    const client = await conversation.connect();
    const topic = await createTopic(conversation, client, 'leader-epoch');
    await produce(conversation, client, 'epoch 9', topic, batch(['a'], { leaderEpoch: 9 }));
    await fetch(conversation, client, 'as stored', topic);
  },
  'a control batch from a client': produces('control', batch([keyed], { isControl: true })),
  'a producer id without a sequence': produces('no-sequence', batch(['a'], { producerId: 9100n, producerEpoch: 0 })),
  'unused attribute bits': produces('bits', patched(two, AT.attributes, 0x40, 0)),
  'a delete horizon from a client': produces('horizon', patched(two, AT.attributes, 0, 0x40)),
  'zstd from version 7 on': produces('zstd', batch(['a'.repeat(100)], { compression: 'zstd' })),
  'zstd below version 7': async (conversation) => {
    const client = await conversation.connect();
    const topic = await createTopic(conversation, client, 'zstd-old');
    const bytes = batch(['a'.repeat(100)], { compression: 'zstd' });
    for (const version of [3, 6]) await produce(conversation, client, 'zstd', topic, bytes, { version });
  },
  'batches in every codec are stored unchanged': async (conversation) => {
    const client = await conversation.connect();
    const topic = await createTopic(conversation, client, 'codecs');
    for (const compression of ['none', 'gzip', 'snappy', 'lz4', 'zstd'] as const) {
      await produce(conversation, client, compression, topic, batch(['a'.repeat(99), 'b'], { compression }));
    }
    await fetch(conversation, client, 'as stored', topic);
  },
  'a null key on a compacted topic': produces('null-key', batch([unkeyed]), compacted),
  'some null keys on a compacted topic': produces('null-keys', batch([keyed, unkeyed, keyed, unkeyed]), compacted),
  'null keys on a compacted topic, compressed': produces(
    'null-keys-packed',
    batch([keyed, unkeyed], { compression: 'lz4' }),
    compacted,
  ),
  'a tombstone on a compacted topic': produces('tombstone', batch([{ ...keyed, value: null }]), compacted),
  'a batch above max.message.bytes': produces('large', batch(['a'.repeat(300)]), small),
  'a batch of exactly max.message.bytes': produces('exact', batch(['a'.repeat(200 - 61 - 9)]), small),
  'a batch that is small when compressed': produces('small', batch(['a'.repeat(3000)], { compression: 'gzip' }), small),
  'a batch above the default limit': produces('default-limit', batch(['a'.repeat(1_048_588)])),
  'headers with null and empty values': async (conversation) => {
    const client = await conversation.connect();
    const topic = await createTopic(conversation, client, 'headers');
    const headers = [
      { key: 'a', value: null },
      { key: '', value: new Uint8Array(0) },
      { key: 'a', value: utf8('again') },
    ];
    await produce(
      conversation,
      client,
      'headers',
      topic,
      batch([
        { ...unkeyed, headers },
        { key: new Uint8Array(0), value: null },
      ]),
    );
  },
  'a record with a corrupt header': produces('broken-header', patched(two, 66, 0x40)),
});

const UNREADABLE = scenarios('produce', {
  'codec 5': produces('codec-5', codec(5)),
  'codec 6': produces('codec-6', codec(6)),
  'codec 7': produces('codec-7', codec(7)),
  'bytes that are not gzip': produces('not-gzip', codec(1)),
  'bytes that are not snappy': produces('not-snappy', codec(2)),
  'bytes that are not lz4': produces('not-lz4', codec(3)),
  'bytes that are not zstd': produces('not-zstd', codec(4)),
});

const APPEND_TIME = scenarios('produce', {
  'a batch with the LogAppendTime attribute': produces('append-time', batch(['a'], { appendTimeMs: Date.now() })),
});

export const PRODUCE_BATCHES: readonly Scenario[] = [
  ...EQUAL,
  ...UNREADABLE.map((scenario) =>
    intentionalDifference(
      scenario,
      'Apache Kafka returns UNKNOWN_SERVER_ERROR, which names no cause; our broker returns a specific error',
    ),
  ),
  ...APPEND_TIME.map((scenario) =>
    intentionalDifference(
      scenario,
      'Apache Kafka ignores the bit if the records have timestamps; our broker always rejects it',
    ),
  ),
];
