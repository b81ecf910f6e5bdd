import { workersGroup } from '@trunkline/kernel';
import { type Channels, channelsOf } from '../../core/channels.js';
import type { BusContext } from '../../core/context.js';
import { engineFor } from '../../core/engine-roles.js';
import { TrunklineError, USE_COMBINED } from '../../core/errors/error.js';
import { PeriodicChecks } from './periodic-checks.js';

const FIRST_CHECK_MS = 5_000;
const INTERVAL_MS = 300_000;

/**
 * Warns before a broker's retention deletes an unfinished job. Senders check their queues too, because a job usually
 * waits that long only while there is no worker.
 */
export class RetentionWatch {
  /** By channel. */
  readonly #notices = new Map<string, string>();
  readonly #denied = new Set<string>();
  #stop: (() => void) | undefined;

  constructor(
    private readonly deps: Pick<BusContext, 'engine' | 'clock' | 'logger'> & { readonly channels: Channels },
  ) {}

  get notices(): readonly string[] {
    return [...this.#notices.values()];
  }

  /** Call once the engine knows its server. */
  start(): void {
    if (engineFor(this.deps.engine, 'rest').capabilities.thirdPartyBroker === undefined) return;
    this.#stop = new PeriodicChecks(this.deps.clock, FIRST_CHECK_MS, INTERVAL_MS).add(() => this.#checkAll());
  }

  close(): void {
    this.#stop?.();
    this.#stop = undefined;
  }

  async #checkAll(): Promise<void> {
    const { channels } = this.deps;
    for (const queue of channels.contracts.filter(({ kind }) => kind === 'queue')) {
      for (const { channel } of channelsOf(queue)) {
        if (this.#stop === undefined || !channels.isReady(channel) || this.#denied.has(channel)) continue;
        await this.#check(queue.name, channel).catch((reason: unknown) => this.#failed(channel, reason));
      }
    }
  }

  async #check(queue: string, channel: string): Promise<void> {
    const { engine, clock, logger } = this.deps;
    const { oldestUnfinished, thirdPartyBroker } = engineFor(engine, 'rest').capabilities;
    const sentMs = await oldestUnfinished?.(channel, workersGroup(queue));
    const used = sentMs === undefined ? 0 : (clock.nowMs() - sentMs) / (await thirdPartyBroker!.retentionMs(channel));
    if (used < 0.5) return void this.#notices.delete(channel);
    const notice =
      `queue ${queue}: a waiting job has used ${Math.floor(100 * used)}% of the retention of topic ${channel}, ` +
      `after which it is lost; let workers finish it, raise retention.ms, or ${USE_COMBINED}`;
    if (!this.#notices.has(channel)) logger.warn(notice);
    this.#notices.set(channel, notice);
  }

  /** The engine reports an outage itself. A sender often lacks the rights of a worker, so that is not worth a warning. */
  #failed(channel: string, reason: unknown): void {
    const { code, message } = TrunklineError.from(reason, 'ENGINE_UNAVAILABLE');
    if (code !== 'ENGINE_REFUSED' || this.#stop === undefined) return;
    this.#denied.add(channel);
    this.deps.logger.info(`this process does not compare the jobs of ${channel} with its retention`, {
      error: message,
    });
  }
}
