/** One transaction of a consume-transform-produce loop. It copies each of its inputs to every destination. */
export interface Transaction {
  /** The input partition. */
  readonly source: number;
  /** The offsets of its inputs. It commits the offset after the last one. */
  readonly inputs: readonly number[];
  /** `aborted` until a commit is requested, and `unknown` until the commit is acknowledged. */
  outcome: 'committed' | 'aborted' | 'unknown';
}

/** A copy of an input. `transaction` is an index into the history's transactions. */
export interface Output {
  readonly transaction: number;
  readonly input: number;
}

/** Everything that one `read_committed` reader saw of one destination, from its start to its end. */
export interface OutputReading {
  readonly reader: string;
  readonly outputs: readonly Output[];
  /** Known for a replica, after the cluster has recovered and the producers have stopped. */
  readonly marks?: { readonly lastStableOffset: number; readonly highWatermark: number };
}

export interface TransactionHistory {
  readonly transactions: readonly Transaction[];
  readonly readings: readonly OutputReading[];
  /** The group's final offset in each input partition. */
  readonly committedOffsets: readonly number[];
}

/**
 * - `aborted-read`: a reader saw a transaction that was never asked to commit
 * - `invented`: a reader saw an output that no transaction wrote
 * - `lost-commit`: no reader saw a transaction whose commit was acknowledged
 * - `partial-transaction`: a reader lacks an output of a transaction that is visible
 * - `duplicate`: a reader saw two outputs of one input
 * - `torn-offsets`: the inputs of the visible transactions are not exactly those below the group's offset
 * - `stuck-lso`: a replica's last stable offset stayed below its high watermark
 */
export interface TransactionAnomaly {
  readonly kind:
    'aborted-read' | 'invented' | 'lost-commit' | 'partial-transaction' | 'duplicate' | 'torn-offsets' | 'stuck-lso';
  readonly text: string;
}

export function findTransactionAnomalies(history: TransactionHistory): TransactionAnomaly[] {
  const { transactions, readings, committedOffsets } = history;
  const seen = new Set(readings.flatMap(({ outputs }) => outputs.map(({ transaction }) => transaction)));
  const visible = new Map(
    [...transactions.entries()].filter(([id, { outcome }]) => outcome !== 'aborted' && seen.has(id)),
  );
  const anomalies = readings.flatMap((reading) => [...checkReading(reading, transactions, visible)]);
  for (const [id, { outcome }] of transactions.entries()) {
    if (outcome === 'committed' && !seen.has(id)) {
      anomalies.push({ kind: 'lost-commit', text: `transaction ${id} was committed, but no reader saw it` });
    }
  }
  for (const [source, committed] of committedOffsets.entries()) {
    const copied = new Set([...visible.values()].flatMap((one) => (one.source === source ? one.inputs : [])));
    const below = [...copied].filter((input) => input < committed).length;
    if (below === committed && below === copied.size) continue;
    const text = `input ${source} is committed at ${committed}, but ${below} inputs below and ${copied.size - below} from there on have outputs`;
    anomalies.push({ kind: 'torn-offsets', text });
  }
  return anomalies;
}

function* checkReading(
  { reader, outputs, marks }: OutputReading,
  transactions: readonly Transaction[],
  visible: ReadonlyMap<number, Transaction>,
): Generator<TransactionAnomaly> {
  const copied = new Set<string>();
  for (const { transaction: id, input } of outputs) {
    const transaction = transactions[id];
    const text = `${reader} saw input ${input} from transaction ${id}`;
    if (transaction?.inputs.includes(input) !== true) yield { kind: 'invented', text };
    else if (transaction.outcome === 'aborted') yield { kind: 'aborted-read', text };
    else if (copied.has(`${transaction.source}/${input}`)) yield { kind: 'duplicate', text };
    else copied.add(`${transaction.source}/${input}`);
  }
  if (marks !== undefined && marks.lastStableOffset < marks.highWatermark) {
    const text = `${reader} has last stable offset ${marks.lastStableOffset} and high watermark ${marks.highWatermark}`;
    yield { kind: 'stuck-lso', text };
    return; // The reading is incomplete, so every later transaction would be reported too.
  }
  const present = new Set(outputs.map(({ transaction, input }) => `${transaction}/${input}`));
  for (const [id, { inputs }] of visible) {
    const missing = inputs.filter((input) => !present.has(`${id}/${input}`));
    if (missing.length === 0) continue;
    yield { kind: 'partial-transaction', text: `${reader} lacks inputs ${missing.join(', ')} of transaction ${id}` };
  }
}
