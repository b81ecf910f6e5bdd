import { sleep } from '@trunkline/kernel';
import type { BusContext } from '../../core/context.js';
import type { Backlog } from '../../core/monitoring/metrics.js';
import type { QueueMoves } from '../../core/port/queue-moves.js';
import { errorMessage } from '../../core/errors/thrown-value.js';
import { MOVING_POLL_MS, TRUSTED_MS } from './stage-gate.js';

/** By then every sender has seen the hold, and has had a second for the sends that it began before. */
export const SENDERS_SETTLE_MS = TRUSTED_MS + 1_000;
/** The longest that an attempt holds up senders. */
const ATTEMPT_MS = 4_000;
/** Longer than an attempt. It ends the hold of a process that has crashed. */
export const HOLD_MS = 6_000;
/** A queue whose oldest job is older would probably not drain during an attempt. */
const DRAINABLE_AGE_MS = 2_000;
const BACKOFF_FIRST_MS = 10_000;
const BACKOFF_MAX_MS = 3_600_000;
/** Measuring a queue takes the server some work. */
const SPACE_CHECK_MS = 10_000;
const NOT_DRAINED = 'its waiting, running and retrying jobs must finish';

export interface AttemptDependencies extends Pick<BusContext, 'clock' | 'random' | 'logger' | 'uniqueId'> {
  readonly moves: QueueMoves;
}

/** One worker's attempts to hand its queue to the job store. */
export class MoveAttempts {
  /** What must happen before the queue can move. */
  obstacle: string | undefined;
  #notBeforeMs = 0;
  #backoffMs = BACKOFF_FIRST_MS;

  constructor(
    private readonly deps: AttemptDependencies,
    private readonly channel: string,
    private readonly backlog: () => Promise<Backlog>,
    private readonly signal: AbortSignal,
  ) {}

  /** Makes an attempt if the time is right, and resolves with whether the store has taken the queue. Never rejects. */
  async next(): Promise<boolean> {
    const { clock, moves, uniqueId } = this.deps;
    if (clock.monotonicMs() < this.#notBeforeMs) return false;
    try {
      this.obstacle = (await this.#whyBusy()) ?? (await this.#whyNoSpace());
      if (this.obstacle !== undefined || this.signal.aborted) return false;
      const holder = uniqueId();
      if (!(await moves.hold(this.channel, holder, HOLD_MS))) return false;
      try {
        if (await this.#take(holder)) return true;
      } finally {
        await moves.release(this.channel, holder).catch(() => {}); // The hold expires by itself.
      }
      this.obstacle = `${NOT_DRAINED}, and all its workers must use the job store`;
    } catch (reason) {
      this.obstacle = `the server must accept it (${errorMessage(reason)})`;
    }
    this.backOff();
    return false;
  }

  /** Each attempt delays the senders, so all workers wait longer after one has failed. */
  backOff(): void {
    const { clock, random } = this.deps;
    if (clock.monotonicMs() < this.#notBeforeMs) return;
    this.#notBeforeMs = clock.monotonicMs() + this.#backoffMs + random.below(this.#backoffMs);
    this.#backoffMs = Math.min(BACKOFF_MAX_MS, 2 * this.#backoffMs);
  }

  async #whyBusy(): Promise<string | undefined> {
    const { jobs, oldestWaitingMs = Infinity } = await this.backlog();
    return jobs === 0 || oldestWaitingMs < DRAINABLE_AGE_MS ? undefined : NOT_DRAINED;
  }

  async #whyNoSpace(): Promise<string | undefined> {
    const { clock, moves } = this.deps;
    const obstacle = await moves.obstacle?.(this.channel);
    if (obstacle !== undefined) this.#notBeforeMs = clock.monotonicMs() + SPACE_CHECK_MS;
    return obstacle;
  }

  async #take(holder: string): Promise<boolean> {
    const { clock, moves } = this.deps;
    const untilMs = clock.monotonicMs() + ATTEMPT_MS;
    await sleep(clock, SENDERS_SETTLE_MS, this.signal);
    while (!this.signal.aborted && clock.monotonicMs() < untilMs) {
      // The server does not check the channel of high-priority jobs.
      if ((await this.backlog()).jobs === 0 && (await moves.take(this.channel, holder))) return true;
      await sleep(clock, MOVING_POLL_MS, this.signal);
    }
    return false;
  }
}
