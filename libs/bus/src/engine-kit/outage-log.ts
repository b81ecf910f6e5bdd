import type { Clock, Logger, Timer } from '@trunkline/kernel';

/** How often a shutdown that has not finished checks for unreachable servers. */
const SHUTDOWN_CHECK_MS = 1_000;

/** Logs once when one of an engine's servers becomes unreachable, and once when it is reachable again. */
export class OutageLog {
  readonly #outages = new Map<string, { readonly reason: string; readonly sinceMs: number; isAwaited: boolean }>();
  #shutdownTimer: Timer | undefined;

  constructor(
    private readonly logger: Logger,
    private readonly clock: Clock,
  ) {}

  /** `server` is the subject of the log line, such as `broker 2 at kafka-2:9092`. */
  unreachable(server: string, reason: string): void {
    if (this.#outages.has(server)) return;
    this.#outages.set(server, { reason, sinceMs: this.clock.monotonicMs(), isAwaited: false });
    this.logger.warn(`${server} is unreachable: ${reason}; reconnecting`);
  }

  reachable(server: string): void {
    const outage = this.#outages.get(server);
    if (outage === undefined) return;
    this.#outages.delete(server);
    const durationMs = Math.round(this.clock.monotonicMs() - outage.sinceMs);
    this.logger.info(`${server} is reachable again after ${durationMs} ms (it failed with: ${outage.reason})`);
  }

  /** From now until {@link close}, warns once for each outage that may be holding up the shutdown. */
  shutdownStarted(): void {
    this.#shutdownTimer ??= this.clock.after(SHUTDOWN_CHECK_MS, () => {
      this.#shutdownTimer = undefined;
      for (const [server, outage] of this.#outages) {
        if (outage.isAwaited) continue;
        outage.isAwaited = true;
        this.logger.warn(
          `shutdown is waiting for pending sends and commits, but ${server} is unreachable: ${outage.reason}`,
        );
      }
      this.shutdownStarted();
    });
  }

  close(): void {
    this.#shutdownTimer?.cancel();
  }
}
