import { expect, it } from '@jest/globals';
import { Consumer } from '@trunkline/kafka-client';
import { fromUtf8, utf8 } from '@trunkline/kernel';
import { partitionOfKey } from '@trunkline/kafka-protocol';
import { itUnless } from '@trunkline/test-support';
import { type AdminFixture, describeAdmin } from './admin-fixture.js';
import { type Codec, CODECS, PEERS, type Peer, type ReadRecord, type TextRecord } from './interop-peers.js';

const START_MS = Date.now() - 60_000;
const LONG = 'lorem ipsum '.repeat(500);

/**
 * The cases that every client must handle: headers, non-ASCII text, a tombstone, a null key, an empty value and a long
 * value.
 */
const RECORDS: readonly TextRecord[] = [
  { key: 'k1', value: 'plain', headers: { trace: 'abc', lang: 'en' }, timestampMs: START_MS },
  { key: 'schlüssel-⚙', value: 'größe ✓', headers: {}, timestampMs: START_MS + 5 },
  { key: 'gone', value: null, headers: { why: 'deleted' }, timestampMs: START_MS + 10 },
  { key: null, value: 'no key', headers: {}, timestampMs: START_MS + 3 },
  { key: 'empty', value: '', headers: {}, timestampMs: START_MS + 11 },
  { key: 'long', value: LONG, headers: {}, timestampMs: START_MS + 12 },
];

const KEYS = Array.from({ length: 150 }, (_, index) => `${'ключ-key-鍵'.slice(0, index % 10)}${index * 7919}`);
const PARTITIONS = 7;

async function sendOurs(
  fixture: AdminFixture,
  topic: string,
  records: readonly TextRecord[],
  codec: Codec,
  partition?: number,
) {
  const producer = fixture.producer({ compression: codec });
  const sent = records.map(({ key, value, headers, timestampMs }) => ({
    topic,
    key,
    value,
    timestampMs,
    headers: Object.entries(headers).map(([name, of]) => ({ key: name, value: utf8(of) })),
    ...(partition !== undefined && { partition }),
  }));
  const metadata = await producer.sendAll(sent);
  await producer.close();
  return metadata;
}

async function readOurs(fixture: AdminFixture, topic: string, count: number): Promise<ReadRecord[]> {
  const { partitions } = (await fixture.admin.topics.describe([topic])).value(topic);
  const client = fixture.client();
  const consumer = new Consumer(client.cluster);
  await consumer.assign(partitions.map(({ partition }) => ({ topic, partition, offset: 'earliest' as const })));
  const read: ReadRecord[] = [];
  const untilMs = Date.now() + 20_000;
  while (read.length < count && Date.now() < untilMs) {
    for (const { partition, timestampMs, key, value, headers } of await consumer.poll(200)) {
      const pairs = headers.map((header) => [header.key, String(header.value && fromUtf8(header.value))]);
      read.push({
        partition,
        timestampMs,
        key: key && fromUtf8(key),
        value: value && fromUtf8(value),
        headers: Object.fromEntries(pairs) as Record<string, string>,
      });
    }
  }
  await consumer.close();
  return read;
}

/** The records that this peer can write, as they are expected to arrive. */
function writable({ writes }: Peer): TextRecord[] {
  const possible = writes.nulls
    ? RECORDS
    : RECORDS.filter(({ key, value }) => key !== null && value !== null && value !== '');
  return possible.map((record) => ({ ...record, headers: writes.headers ? record.headers : {} }));
}

const byKey = (records: readonly ReadRecord[]) => new Map(records.map(({ key, partition }) => [key, partition]));
const withoutPartition = ({ partition: _partition, ...record }: ReadRecord): TextRecord => record;

describeAdmin('other clients', (fixture) => {
  for (const peer of PEERS) {
    itUnless(peer.skipReason, `${peer.name} partitions keys as we do`, async () => {
      const [ours, theirs] = [
        await fixture().topic({ partitions: PARTITIONS }),
        await fixture().topic({ partitions: PARTITIONS }),
      ];
      const records = KEYS.map((key) => ({ key, value: 'v', headers: {}, timestampMs: START_MS }));
      await sendOurs(fixture(), ours, records, 'none');
      await peer.write(fixture().running.bootstrap, theirs, records, 'none');
      const [mine, others] = [
        await readOurs(fixture(), ours, KEYS.length),
        await readOurs(fixture(), theirs, KEYS.length),
      ];
      expect(byKey(others)).toEqual(byKey(mine));
      for (const [key, partition] of byKey(mine)) expect(partition).toBe(partitionOfKey(utf8(key!), PARTITIONS));
    });

    itUnless(
      peer.skipReason,
      `${peer.name} reads our records in every compression codec that it supports`,
      async () => {
        const topic = await fixture().topic({ partitions: 1 });
        for (const codec of peer.codecs) await sendOurs(fixture(), topic, RECORDS, codec, 0);
        const read = await peer.read(fixture().running.bootstrap, topic, RECORDS.length * peer.codecs.length);
        expect(read.map(withoutPartition)).toEqual(peer.codecs.flatMap(() => RECORDS));
      },
    );

    for (const codec of peer.codecs) {
      itUnless(peer.skipReason, `${peer.name} writes records that we can read: ${codec}`, async () => {
        const topic = await fixture().topic({ partitions: 1 });
        const records = writable(peer);
        await peer.write(fixture().running.bootstrap, topic, records, codec);
        const read = (await readOurs(fixture(), topic, records.length)).map(withoutPartition);
        if (peer.writes.timestamps) expect(read).toEqual(records);
        else {
          expect(read.map((record) => ({ ...record, timestampMs: 0 }))).toEqual(
            records.map((record) => ({ ...record, timestampMs: 0 })),
          );
          expect(read.every(({ timestampMs }) => Math.abs(timestampMs - Date.now()) < 60_000)).toBe(true);
        }
      });
    }
  }

  it('keeps the order within a partition across all compression codecs', async () => {
    const topic = await fixture().topic({ partitions: 1 });
    for (const [index, codec] of CODECS.entries()) {
      const records = RECORDS.map((record) => ({ ...record, key: `${index}` }));
      const metadata = await sendOurs(fixture(), topic, records, codec, 0);
      expect(metadata.map(({ offset }) => offset)).toEqual(records.map((_, at) => index * records.length + at));
    }
    const read = await readOurs(fixture(), topic, CODECS.length * RECORDS.length);
    expect(read.map(({ key }) => key)).toEqual(CODECS.flatMap((_, index) => RECORDS.map(() => `${index}`)));
  });
});
