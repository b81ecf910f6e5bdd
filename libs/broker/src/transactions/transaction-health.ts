import { printable } from '@trunkline/kernel';
import type { HostedTransactionShard } from './hosted-transaction-shard.js';
import { STALLED_AFTER_MS, describeStalled } from './transaction-completer.js';

/** Describes what is stalled in a shard: its load, completions, and aborts of transactions that have timed out. */
export function* stalledIn(shard: HostedTransactionShard, nowMs: number, checkIntervalMs: number): Generator<string> {
  const { runtime, partition, completer } = shard;
  if (!runtime.isLoaded) {
    if (nowMs - shard.loadingSinceMs < STALLED_AFTER_MS) return;
    yield `the transactions in ${partition.name} are unavailable: its log is not loaded or not replicated yet`;
    return;
  }
  for (const completion of completer.completions) {
    if (nowMs - completion.sinceMs >= STALLED_AFTER_MS) yield describeStalled(completion);
  }
  const { transactions, timeouts } = runtime.machine;
  for (const [transactionalId, { state, startedMs, timeoutMs }] of transactions) {
    if (state !== 'Ongoing') continue;
    // The deadline is gone once the abort is decided, but the state stays open until the record is committed.
    const deadlineMs = timeouts.get(transactionalId);
    const overdueMs = deadlineMs === undefined ? runtime.now.wallMs - startedMs - timeoutMs : nowMs - deadlineMs;
    if (overdueMs < checkIntervalMs + STALLED_AFTER_MS) continue;
    const id = printable(transactionalId, 100);
    yield `transaction "${id}" has timed out, and its abort is not yet stored in ${partition.name}`;
  }
}
