import { bytesEqual } from '@trunkline/kernel';
import type { Delivery, HistoryMode } from '../../core/engine.js';

type Range = Omit<HistoryMode, 'kind'>;
type Reader = AsyncGenerator<Delivery, void, undefined>;

/**
 * Reads the messages of one key in the order of their sends. Adding partitions moves a key, and other clients may place
 * it differently, so the first pass searches all partitions. The second pass reads only those that have the key. Neither
 * pass collects messages, so a key's history may exceed the memory.
 */
export async function* keyHistory(read: (range: Range) => Reader, range: Range, key: Uint8Array): Reader {
  async function* withKey(within: Range): Reader {
    for await (const each of read(within)) if (each.key !== null && bytesEqual(each.key, key)) yield each;
  }
  const found = new Map<number, Range>();
  for await (const { partition, offset } of withKey(range))
    found.set(partition, { partition, since: { offset }, ...found.get(partition), until: { offset: offset + 1 } });
  yield* byTimestamp([...found.values()].map(withKey));
}

/** Merges the readers of several partitions, each of which keeps its own order. */
async function* byTimestamp(readers: readonly Reader[]): Reader {
  const heads = new Map<Reader, Delivery>();
  const advance = async (reader: Reader): Promise<void> => {
    const next = await reader.next();
    if (next.done === true) heads.delete(reader);
    else heads.set(reader, next.value);
  };
  try {
    for (const reader of readers) await advance(reader);
    while (heads.size > 0) {
      const [reader, delivery] = [...heads].reduce((a, b) => (b[1].timestampMs < a[1].timestampMs ? b : a));
      yield delivery;
      await advance(reader);
    }
  } finally {
    await Promise.all(readers.map((reader) => reader.return()));
  }
}
