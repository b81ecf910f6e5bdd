import { fromUtf8 } from '@trunkline/kernel';
import { compression } from '@trunkline/platform';
import { Fetch, ListOffsets, errorName } from '@trunkline/kafka-protocol';
import { batchesIn } from '@trunkline/kafka-records';
import type { PartitionLedger } from './ledger.js';
import { NoResponseError, SimClient, type SimNode } from './node.js';

const EARLIEST = -2n;
const READ_BYTES_MAX = 1 << 20;
const RECORD_BYTES_MAX = 1 << 20;

interface FetchResult {
  readonly error: string;
  readonly start: number;
  readonly watermark: number;
  /** Offsets and values, starting at the requested offset. */
  readonly records: readonly (readonly [number, string])[];
}

/** Fetches one partition from `from`, as a consumer does. */
export async function fetchFrom(
  client: SimClient,
  { name, index }: PartitionLedger,
  from: number,
  bytesMax: number,
  maxWaitMs: number,
): Promise<FetchResult> {
  const response = await client.send(Fetch, 12, {
    maxWaitMs,
    minBytes: 1,
    maxBytes: bytesMax,
    isolationLevel: 0,
    sessionId: 0,
    sessionEpoch: -1,
    topics: [
      { topic: name, partitions: [{ partition: index, fetchOffset: BigInt(from), partitionMaxBytes: bytesMax }] },
    ],
    forgottenTopicsData: [],
  });
  const found = response.responses[0]?.partitions[0];
  if (found === undefined) return { error: errorName(response.errorCode), start: -1, watermark: -1, records: [] };
  const records: [number, string][] = [];
  for (const batch of batchesIn(found.records ?? new Uint8Array(0))) {
    for (const { offset, value } of batch.records(compression, RECORD_BYTES_MAX)) {
      if (offset < from) continue;
      const [producer, sequence] = fromUtf8(value ?? new Uint8Array(0)).split(':');
      records.push([offset, `${producer}:${sequence}`]);
    }
  }
  const [start, watermark] = [Number(found.logStartOffset), Number(found.highWatermark)];
  return { error: errorName(found.errorCode), start, watermark, records };
}

/** Returns the error name and the log start offset of a partition. */
export async function logStartOffset(client: SimClient, { name, index }: PartitionLedger): Promise<[string, number]> {
  const response = await client.send(ListOffsets, 6, {
    replicaId: -1,
    isolationLevel: 0,
    topics: [{ name, partitions: [{ partitionIndex: index, timestamp: EARLIEST }] }],
  });
  const found = response.topics[0]!.partitions[0]!;
  return [errorName(found.errorCode), Number(found.offset)];
}

/** A consumer that reads one partition sequentially and reports what it sees to the ledger. */
export class SimReader {
  readonly violations: string[] = [];
  readonly #client: SimClient;
  #position = 0;
  #busy = false;

  constructor(
    readonly node: SimNode,
    readonly ledger: PartitionLedger,
  ) {
    this.#client = new SimClient(node);
  }

  /** Starts one fetch without waiting for the response. */
  act(): void {
    if (this.#busy || !this.node.up) return;
    this.#busy = true;
    const onError = (reason: unknown): void => {
      if (!(reason instanceof NoResponseError)) this.violations.push(`${this.#name}: ${String(reason)}`);
    };
    void this.#read()
      .catch(onError)
      .finally(() => (this.#busy = false));
  }

  async #read(): Promise<void> {
    const { random } = this.node.sim;
    const lowerBounds = this.ledger.lowerBounds();
    const maxWaitMs = random.chance(30) ? random.below(500) : 0;
    const { error, start, watermark, records } = await fetchFrom(
      this.#client,
      this.ledger,
      this.#position,
      random.chance(50) ? READ_BYTES_MAX : 1 + random.below(3000),
      maxWaitMs,
    );
    if (error === 'OFFSET_OUT_OF_RANGE') return this.#reset();
    if (error !== 'NONE') return;
    this.ledger.checkBounds(start, watermark, lowerBounds);
    for (const [offset, value] of records) {
      if (offset !== this.#position)
        this.violations.push(`${this.#name}: received offset ${offset}, expected ${this.#position}`);
      if (offset >= watermark)
        this.violations.push(
          `${this.#name}: received offset ${offset}, which is not below the high watermark ${watermark}`,
        );
      this.ledger.read(offset, value);
      this.#position = offset + 1;
    }
  }

  /**
   * The reader only advances over stored records, so its position can be before the log start but never after the log
   * end.
   */
  async #reset(): Promise<void> {
    const [error, start] = await logStartOffset(this.#client, this.ledger);
    if (error !== 'NONE') return;
    if (start <= this.#position) {
      this.violations.push(
        `${this.#name}: offset ${this.#position} was rejected as out of range, but the log starts at ${start}`,
      );
    }
    this.#position = start;
  }

  get #name(): string {
    return `reader of ${this.ledger.name}-${this.ledger.index}`;
  }
}

/** Reads a complete partition and checks it against its ledger. */
export async function checkLog(client: SimClient, ledger: PartitionLedger): Promise<void> {
  const log = new Map<number, string>();
  const where = `${ledger.name}-${ledger.index}`;
  let [error, start] = await logStartOffset(client, ledger);
  let at = start;
  for (let watermark = 0; error === 'NONE';) {
    const fetched = await fetchFrom(client, ledger, at, READ_BYTES_MAX, 0);
    ({ error, start, watermark } = fetched);
    if (error === 'OFFSET_OUT_OF_RANGE') {
      // Retention has deleted more records since the last request.
      [error, at] = await logStartOffset(client, ledger);
      continue;
    }
    for (const [offset, value] of fetched.records) log.set(offset, value);
    at = (fetched.records.at(-1)?.[0] ?? at - 1) + 1;
    if (error === 'NONE' && fetched.records.length === 0) return ledger.check(start, watermark, log);
  }
  ledger.violations.push(`${where}: cannot be read after a restart: ${error}`);
}
