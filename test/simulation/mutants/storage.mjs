// Bugs of logs on a disk. Each is a mutant of ./index.mjs.
export const STORAGE = [
  {
    name: 'acknowledges before fdatasync',
    source: 'NATS #7567, C73',
    by: 'broker',
    changes: [
      {
        file: 'libs/log/src/log-writer.ts',
        find: 'for (const segment of segments) await segment.sync();',
        by: 'segments.length = 0;',
      },
    ],
  },
  {
    name: 'acknowledges metadata before fdatasync',
    source: 'C1',
    by: 'broker',
    changes: [
      {
        file: 'libs/metadata/src/disk-metadata-log.ts',
        find: 'await file.write(this.#endByte, [bytes]);\n      await file.sync();',
        by: 'await file.write(this.#endByte, [bytes]);',
      },
    ],
  },
  {
    name: 'acknowledges metadata of a quorum before fdatasync',
    source: 'C5',
    by: 'libs/metadata/src/quorum/disk-raft-storage.model.spec.ts',
    changes: [
      {
        file: 'libs/metadata/src/quorum/disk-raft-storage.ts',
        find: 'return this.#segments.sync();',
        by: 'return Promise.resolve();',
      },
    ],
  },
  {
    name: 'makes segments without fsync of their directory',
    source: 'KAFKA-3968, C54',
    by: 'broker',
    changes: [
      {
        file: 'libs/log/src/segment.ts',
        find: 'await this.disk.syncDir(this.dir);',
        by: '',
      },
    ],
  },
  {
    name: 'does not sync the parent of a new log',
    source: 'C54',
    by: 'broker',
    changes: [
      {
        file: 'libs/log/src/log-loader.ts',
        find: 'await disk.syncDir(parentOf(this.#dir));',
        by: '',
      },
    ],
  },
  {
    name: 'renames a file into place before its fsync',
    source: 'KAFKA-15312, C55',
    by: 'broker',
    changes: [
      {
        file: 'libs/log/src/checkpoint-file.ts',
        find: 'await file.write(0, [bytes]);\n    await file.sync();',
        by: 'await file.write(0, [bytes]);',
      },
    ],
  },
  {
    name: 'recovery drops a valid tail',
    source: 'C57',
    by: 'broker',
    changes: [
      {
        file: 'libs/log/src/recovery.ts',
        find: 'const fileBytes = segment.sizeBytes;',
        by: 'const fileBytes = Math.max(0, segment.sizeBytes - 1);',
      },
    ],
  },
  {
    name: 'takes a wrong checksum for a torn tail',
    source: 'NATS #7549, C57',
    by: 'libs/log/src/recovery.spec.ts',
    changes: [
      {
        file: 'libs/log/src/recovery.ts',
        find: 'return hasLostSector(bytes.subarray(0, whole), position, nextOffset);',
        by: 'return true;',
      },
    ],
  },
  {
    name: 'trusts the page cache after a sync that failed',
    source: 'Rebello et al., C56',
    by: 'broker',
    changes: [
      {
        file: 'libs/log/src/segment.ts',
        find: 'await file.write(at, [await file.read(at, Math.min(PIECE_BYTES, this.sizeBytes - at))]);',
        by: '',
      },
    ],
  },
  {
    name: 'shows what is written, not what is durable',
    source: 'P1',
    by: 'broker',
    changes: [
      {
        file: 'libs/broker/src/replica/partition.ts',
        find: 'return Math.max(this.#commitment.highWatermark, this.log.startOffset) as Offset; // What is deleted was committed.',
        by: 'return this.log.endOffset;',
      },
    ],
  },
  {
    name: 'remembers one batch of a producer instead of five',
    source: 'Redpanda #3039, C75',
    by: 'broker',
    changes: [
      {
        file: 'libs/log/src/producer-state.ts',
        find: 'BATCHES_REMEMBERED = 5;',
        by: 'BATCHES_REMEMBERED = 1;',
      },
    ],
  },
];
