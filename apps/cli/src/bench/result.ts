import type { TableView } from '../core/table.js';

export interface BenchResult {
  readonly produce: Throughput;
  readonly consume: Throughput;
  readonly request: { readonly count: number; readonly p50Ms: number; readonly p99Ms: number };
}

export interface Throughput {
  readonly messages: number;
  readonly tookMs: number;
  readonly perSecond: number;
  readonly mibPerSecond: number;
}

const MIB = 1_048_576;

export function throughput(messages: number, sizeBytes: number, tookMs: number): Throughput {
  const perSecond = Math.round(messages / (Math.max(tookMs, 1) / 1_000));
  const mibPerSecond = Math.round(((perSecond * sizeBytes) / MIB) * 10) / 10;
  return { messages, tookMs: Math.round(tookMs), perSecond, mibPerSecond };
}

/** Returns the nearest-rank percentile for a fraction between 0 and 1, rounded to two decimals. */
export function percentile(values: readonly number[], fraction: number): number {
  const sorted = values.toSorted((left, right) => left - right);
  const found = sorted[Math.max(0, Math.ceil(fraction * sorted.length) - 1)] ?? 0;
  return Math.round(found * 100) / 100;
}

export function benchTable({ produce, consume, request }: BenchResult): TableView {
  const throughputRow = (label: string, { messages, tookMs, perSecond, mibPerSecond }: Throughput): string[] => [
    label,
    `${messages} in ${tookMs} ms`,
    `${perSecond} messages/s, ${mibPerSecond} MiB/s`,
  ];
  const latency = `p50 ${request.p50Ms} ms, p99 ${request.p99Ms} ms`;
  return {
    head: ['test', 'count', 'result'],
    rows: [
      throughputRow('produce', produce),
      throughputRow('consume', consume),
      ['request', `${request.count} sequential`, latency],
    ],
  };
}
