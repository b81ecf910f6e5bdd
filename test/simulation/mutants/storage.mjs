// Bugs in the on-disk logs. See ./index.d.mts for the format.
export const STORAGE = [
  {
    name: 'acknowledges before fdatasync',
    source: 'NATS #7567',
    foundBy: 'broker',
    changes: [
      {
        file: 'libs/broker-log/src/partition/log-writer.ts',
        find: 'for (const segment of segments) await segment.sync();',
        replace: 'segments.length = 0;',
      },
      {
        file: 'libs/broker-log/src/segment/segment.ts',
        find: '.then(() => file.sync())',
        replace: '',
      },
    ],
  },
  {
    name: 'acknowledges metadata before fdatasync',
    source: 'state is synced before it is acknowledged',
    foundBy: 'broker',
    changes: [
      {
        file: 'libs/broker-metadata/src/storage/disk-metadata-log.ts',
        find: 'await file.write(this.#endByte, [bytes]);\n      await file.sync();',
        replace: 'await file.write(this.#endByte, [bytes]);',
      },
    ],
  },
  {
    name: 'acknowledges metadata of a quorum before fdatasync',
    source: 'only synced data counts towards a commit',
    foundBy: 'libs/broker-metadata/src/quorum/disk-raft-storage.model.slow.spec.ts',
    changes: [
      {
        file: 'libs/broker-metadata/src/quorum/disk-raft-storage.ts',
        find: 'return this.#segments.sync();',
        replace: 'return Promise.resolve();',
      },
    ],
  },
  {
    name: 'creates segments without fsync of their directory',
    source: 'KAFKA-3968',
    foundBy: 'broker',
    changes: [
      {
        file: 'libs/broker-log/src/segment/segment.ts',
        find: 'await this.disk.syncDir(this.dir);',
        replace: '',
      },
      {
        file: 'libs/broker-log/src/segment/written-marker.ts',
        find: 'await this.disk.syncDir(this.dir);',
        replace: '',
      },
    ],
  },
  {
    name: 'starts a segment before the padding of the previous one is trimmed',
    source: 'only the last segment ends in zeros',
    foundBy: 'libs/broker-log/src/segment/padding.spec.ts',
    changes: [
      {
        file: 'libs/broker-log/src/segment/segment-chain.ts',
        find: 'before.isPadded ? writer.trim(before) : undefined',
        replace: 'undefined',
      },
    ],
  },
  {
    name: 'trims padding without fdatasync',
    source: 'only the last segment ends in zeros',
    foundBy: 'broker',
    changes: [{ file: 'libs/broker-log/src/segment/padding.ts', find: 'await file.sync();', replace: '' }],
  },
  {
    name: 'does not sync the parent of a new log',
    source: 'a new file needs an fsync of its directory',
    foundBy: 'broker',
    changes: [
      {
        file: 'libs/broker-log/src/recovery/log-loader.ts',
        find: 'await disk.syncDir(parentOf(this.#dir));',
        replace: '',
      },
    ],
  },
  {
    name: 'renames a file into place before its fsync',
    source: 'KAFKA-15312',
    foundBy: 'broker',
    changes: [
      {
        file: 'libs/broker-log/src/files/checkpoint-file.ts',
        find: 'await file.write(0, [bytes]);\n    await file.sync();',
        replace: 'await file.write(0, [bytes]);',
      },
    ],
  },
  {
    name: 'recovery drops a valid tail',
    source: 'recovery truncates only a torn tail',
    foundBy: 'broker',
    changes: [
      {
        file: 'libs/broker-log/src/recovery/recovery.ts',
        find: 'const fileBytes = segment.sizeBytes;',
        replace: 'const fileBytes = Math.max(0, segment.sizeBytes - 1);',
      },
    ],
  },
  {
    name: 'takes a wrong checksum for a torn tail',
    source: 'NATS #7549',
    foundBy: 'libs/broker-log/src/recovery/recovery.spec.ts',
    changes: [
      {
        file: 'libs/broker-log/src/recovery/recovery.ts',
        find: 'return hasLostSector(bytes.subarray(0, validAt), position, nextOffset);',
        replace: 'return true;',
      },
    ],
  },
  {
    name: 'trusts the page cache after a sync that failed',
    source: 'Rebello et al.',
    foundBy: 'broker',
    changes: [
      {
        file: 'libs/broker-log/src/segment/segment.ts',
        find: 'await file.write(at, [await file.read(at, Math.min(READ_CHUNK_BYTES, this.sizeBytes - at))]);',
        replace: '',
      },
    ],
  },
  {
    name: 'serves records that are written but not durable',
    source: 'visible records survive a power loss',
    foundBy: 'broker',
    changes: [
      {
        file: 'libs/broker/src/replica/partition.ts',
        find: 'return Math.max(this.#commits.highWatermark, this.log.startOffset) as Offset; // Deleted records were committed.',
        replace: 'return this.log.endOffset;',
      },
    ],
  },
  {
    name: 'remembers one batch of a producer instead of five',
    source: 'Redpanda #3039',
    foundBy: 'broker',
    changes: [
      {
        file: 'libs/broker-log/src/producers/producer-state.ts',
        find: 'RETAINED_BATCHES = 5;',
        replace: 'RETAINED_BATCHES = 1;',
      },
    ],
  },
];
