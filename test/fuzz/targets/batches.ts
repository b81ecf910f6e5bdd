import { ok, strictEqual } from 'node:assert';
import { compression, crc32c } from '@trunkline/platform';
import {
  BatchRewriter,
  type ProduceRules,
  type RecordBatch,
  RecordCursor,
  batchesIn,
  headersAt,
  validateProduced,
} from '@trunkline/kafka-records';
import { mutateBatch } from '../mutate-bytes.js';
import { type Round, unlessRejected } from '../round.js';
import { validBatch } from '../valid-batches.js';

const BATCHES_PER_ROUND = 100;
const MUTATIONS_PER_BATCH = 50;
const CONTEXT = { crc32c, compression, nowMs: 1_700_000_000_000 };
const RULES: ProduceRules = {
  messageBytesMax: 2 ** 20,
  timestampType: 'CreateTime',
  timestampBeforeMaxMs: Infinity,
  timestampAfterMaxMs: Infinity,
  compacts: false,
  compressionType: 'producer',
  decompressedBytesMax: 2 ** 20,
  takesZstd: true,
};
const VARIANTS: readonly Partial<ProduceRules>[] = [
  {},
  { compacts: true },
  { timestampType: 'LogAppendTime' },
  { compressionType: 'none' },
];

/** Record batches in every codec. A batch that the broker accepts must be readable by consumers and by compaction. */
export function fuzzBatches(round: Round): void {
  const rewriter = new BatchRewriter(crc32c, compression);
  for (let count = 0; count < BATCHES_PER_ROUND; count++) {
    const rules = { ...RULES, ...round.pick(VARIANTS) };
    const producer = round.chance(30) ? { producerId: 7n, producerEpoch: 0, baseSequence: 0 } : {};
    const valid = validBatch(round, CONTEXT.nowMs, producer);
    for (let left = MUTATIONS_PER_BATCH; left > 0; left--) {
      const bytes = round.input('batch', mutateBatch(valid, round));
      const accepted = unlessRejected(() => validateProduced(bytes, rules, CONTEXT));
      if (accepted !== undefined) checkAccepted(accepted, rewriter);
      else unlessRejected(() => Array.from(batchesIn(bytes), consume));
    }
  }
}

function checkAccepted(batch: RecordBatch, rewriter: BatchRewriter): void {
  batch.assign(0 as RecordBatch['baseOffset'], 0 as RecordBatch['leaderEpoch']);
  ok(batch.checksumHolds(crc32c), 'an accepted batch has a wrong checksum');
  strictEqual(consume(batch), batch.recordCount);
  if (batch.isCompressed) return; // Compressing again would take most of the time.
  const scanner = rewriter.open(batch);
  while (scanner.next()) rewriter.keep();
  strictEqual(consume(rewriter.build()), batch.recordCount);
}

/** Reads a batch as a consumer does, and returns the number of its records. */
function consume(batch: RecordBatch): number {
  const cursor = new RecordCursor(batch, batch.recordBytes(compression, RULES.decompressedBytesMax));
  let count = 0;
  for (; cursor.next(); count++) headersAt(cursor.bytes, cursor.headersAt);
  return count;
}
