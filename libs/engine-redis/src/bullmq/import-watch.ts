import { TrunklineError } from '@trunkline/bus/engine';
import { asError, sleep } from '@trunkline/kernel';
import { nodeClock } from '@trunkline/platform';
import { type SourceClient, connectSource } from './connection.js';
import { type CopyOptions, copyFrom, workersProblem } from './copy-queue.js';
import type { BullMqImportReport } from './report.js';
import { BullMqSource } from './source.js';

const POLL_MS = 2_000;
const POLL_MS_MAX = 30_000;
/** How long workers must stay disconnected, so that a reconnect is not mistaken for a stop. */
const ABSENCE_MS = 5_000;
/** BullMQ waits up to 20 s before it reconnects. */
const ABSENCE_MS_MAX = 25_000;
/** The id of a rejected job may become free. */
const RETRY_REJECTED_MS = 300_000;

interface WatchOptions extends Omit<CopyOptions, 'stored'> {
  readonly openQueue: () => Promise<CopyOptions['stored']>;
  readonly onReport: (report: BullMqImportReport) => void;
}

class WorkersConnected extends Error {}

/** Repeats an import whenever BullMQ's queue has changed and no worker of BullMQ can take its jobs. */
export class ImportWatch {
  /** Why jobs may be left in BullMQ. */
  problem: string | undefined;
  #client: SourceClient | undefined;
  #copied: { readonly version: string; readonly untilMs: number } | undefined;
  /** Set once workers were seen, or could not be counted. */
  #absence: { readonly neededMs: number; sinceMs?: number } | undefined;
  #failingSinceMs: number | undefined;

  constructor(private readonly options: WatchOptions) {
    options.signal.addEventListener('abort', () => this.#client?.disconnect(), { once: true });
  }

  /** The first import. It rejects only for a problem that waiting cannot solve. */
  async start(): Promise<BullMqImportReport | undefined> {
    try {
      return await this.#poll();
    } catch (reason) {
      const isInterrupted = reason instanceof WorkersConnected || this.options.signal.aborted;
      if (reason instanceof TrunklineError ? !reason.retriable : !isInterrupted) throw reason;
      this.#failed(reason);
      return undefined;
    }
  }

  /** Resolves once the signal is aborted and the current batch is logged. */
  async run(): Promise<void> {
    const { signal } = this.options;
    await sleep(nodeClock, POLL_MS, signal);
    while (!signal.aborted) {
      const startedMs = nodeClock.monotonicMs();
      await this.#poll().catch((reason: unknown) => this.#failed(reason));
      // Each change costs a scan, so a large queue that keeps changing is polled less often.
      const delayMs = POLL_MS + 4 * (nodeClock.monotonicMs() - startedMs);
      await sleep(nodeClock, Math.min(delayMs, POLL_MS_MAX), signal);
    }
  }

  async #poll(): Promise<BullMqImportReport | undefined> {
    const { from, fromPrefix, fromQueue, timeoutMs, signal, openQueue, onReport } = this.options;
    const stored = await openQueue();
    this.#client ??= await connectSource(from, timeoutMs, signal);
    const source = new BullMqSource(this.#client, fromPrefix, fromQueue);
    const version = await source.version();
    const nowMs = nodeClock.monotonicMs();
    let report: BullMqImportReport | undefined;
    if (version !== this.#copied?.version || nowMs >= this.#copied.untilMs) {
      if (this.#absence !== undefined && (await source.exists())) {
        await requireNoWorkers(source);
        this.#absence.sinceMs ??= nowMs;
        if (nowMs - this.#absence.sinceMs < this.#absence.neededMs) return undefined;
      }
      report = await copyFrom(source, { ...this.options, stored }, () => requireNoWorkers(source));
      this.#copied = { version, untilMs: report?.rejected.length ? nowMs + RETRY_REJECTED_MS : Infinity };
      if (report !== undefined) onReport(report);
    }
    this.problem = undefined;
    this.#failingSinceMs = undefined;
    return report;
  }

  #failed(reason: unknown): void {
    if (this.options.signal.aborted) return;
    const nowMs = nodeClock.monotonicMs();
    this.#failingSinceMs = reason instanceof WorkersConnected ? undefined : (this.#failingSinceMs ?? nowMs);
    // BullMQ's backoff grows by a factor of e, so its workers return within twice the length of an outage.
    const outageMs = nowMs - (this.#failingSinceMs ?? nowMs);
    this.#absence = { neededMs: Math.min(ABSENCE_MS + 2 * outageMs, ABSENCE_MS_MAX) };
    this.problem = `waiting to copy jobs: ${asError(reason).message}`;
    this.options.warn(this.problem);
  }
}

/** Unlike a single import, a watch is expected to run beside workers, so it also waits if it cannot count them. */
async function requireNoWorkers(source: BullMqSource): Promise<void> {
  const workers = await source.workers();
  if (workers === undefined)
    throw new WorkersConnected(`${source.label} may have workers; allow CLIENT LIST, or pause the queue in BullMQ`);
  if (workers > 0) throw new WorkersConnected(workersProblem(source, 'has connected workers'));
}
