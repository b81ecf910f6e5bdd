import type { BusContext } from '../../../core/context.js';
import type { LogGap } from '../../../core/engine.js';
import type { HandlerHealth } from '../../../core/monitoring/health.js';

/** How long health's notice and the console mention a loss. The count in health stays for as long as the process runs. */
export const LOSS_NOTICE_MS = 86_400_000;
/**
 * The minimum time between two log lines about one partition. A subscriber that is slower than retention finds a gap at
 * every read.
 */
const LOG_INTERVAL_MS = 10_000;

/**
 * Logs and counts the messages that a handler has missed, and its dead letters that expired while open. Neither makes the
 * handler unhealthy, because a restart cannot bring them back.
 */
export class HandlerLosses {
  #missed = 0;
  #expiredLetters = 0;
  #missedAtMs = -Infinity;
  #expiredAtMs = -Infinity;
  /** The partitions whose gap was logged recently, each with the number of messages missed since. */
  readonly #unlogged = new Map<string, number>();

  constructor(
    private readonly deps: Pick<BusContext, 'clock' | 'logger'>,
    private readonly handler: { readonly name: string },
  ) {}

  /**
   * Called by the engine for offsets that were deleted before the handler read them. Those that the group had already
   * finished do not count.
   */
  readonly deleted = ({ channel, partition, from, until, finished = [] }: LogGap): void => {
    const overlaps = finished.map((range) => Math.max(0, Math.min(until, range.until) - Math.max(from, range.from)));
    const count = overlaps.reduce((rest, overlap) => rest - overlap, until - from);
    if (count <= 0) return;
    this.#addMissed(count);
    const name = `${channel}/${partition}`;
    const unlogged = this.#unlogged.get(name);
    if (unlogged === undefined) this.#logDeleted(name, count, { fromOffset: from, untilOffset: until });
    else this.#unlogged.set(name, unlogged + count);
  };

  /**
   * Reports that the group's stored position was lost, so that it skipped to `until`. `from` is the last known
   * position. The count is an upper bound, because the group may have got further before it crashed.
   */
  lostPosition({ channel, partition, from, until }: LogGap): void {
    this.#addMissed(until - from);
    this.deps.logger.error(
      `${this.handler.name}: missed up to ${counted(until - from, 'message')} of ${channel}/${partition}, because ` +
        `its group's position expired or was deleted or invalid; reset the group to offset ${from} to handle those that remain`,
      { fromOffset: from, untilOffset: until },
    );
  }

  /** Reports deleted offsets that held skipped events of a kind. The count is an upper bound, as it includes other kinds. */
  deletedKind(kind: string, { channel, partition, from, until }: LogGap): void {
    this.#addMissed(until - from);
    this.deps.logger.error(
      `${this.handler.name}: missed up to ${counted(until - from, 'event')} of the kind ${JSON.stringify(kind)} in ` +
        `${channel}/${partition}, skipped and deleted before their handler was deployed; deploy a handler before its ` +
        "publisher, or raise the topic's retention (on Redis, its replay window)",
      { fromOffset: from, untilOffset: until },
    );
  }

  expiredLetters(channel: string, count: number): void {
    this.#expiredLetters += count;
    this.#expiredAtMs = this.deps.clock.nowMs();
    this.deps.logger.error(
      `${this.handler.name}: ${counted(count, 'dead letter')} expired while open; ` +
        `redrive or discard dead letters sooner, or raise the retention of ${channel}`,
    );
  }

  get notices(): (string | undefined)[] {
    const sinceMs = this.deps.clock.nowMs() - LOSS_NOTICE_MS;
    return [
      this.#missedAtMs > sinceMs ? `missed ${counted(this.#missed, 'message')}` : undefined,
      this.#expiredAtMs > sinceMs ? `${counted(this.#expiredLetters, 'dead letter')} expired while open` : undefined,
    ];
  }

  health(): Pick<HandlerHealth, 'missed' | 'missedAtMs' | 'expiredDeadLetters'> {
    const [missed, expiredDeadLetters] = [this.#missed, this.#expiredLetters];
    return {
      ...(missed > 0 && { missed, missedAtMs: this.#missedAtMs }),
      ...(expiredDeadLetters > 0 && { expiredDeadLetters }),
    };
  }

  #addMissed(count: number): void {
    this.#missed += count;
    this.#missedAtMs = this.deps.clock.nowMs();
  }

  #logDeleted(partition: string, count: number, offsets?: Readonly<Record<string, number>>): void {
    this.deps.logger.error(
      `${this.handler.name}: missed ${counted(count, 'message')} of ${partition}, deleted before this handler could ` +
        'read that far; raise the retention or size limit of the topic',
      offsets,
    );
    this.#unlogged.set(partition, 0);
    this.deps.clock.after(LOG_INTERVAL_MS, () => {
      const further = this.#unlogged.get(partition) ?? 0;
      if (further > 0) this.#logDeleted(partition, further);
      else this.#unlogged.delete(partition);
    });
  }
}

function counted(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? '' : 's'}`;
}
