import type { Clock, Timer } from '@trunkline/kernel';
import type { Message } from '../../../core/messages/message.js';
import type { HandlerHealth } from '../../../core/monitoring/health.js';
import type { LimitPolicy } from './limit-policy.js';

const HOLD_MS_MAX = 86_400_000;

/** Carries out the `SlowDown`s of one handler: it holds the named limit, or else pauses the handler in this process. */
export class Slowdowns {
  #count = 0;
  #pause: { readonly untilMs: number; readonly timer: Timer } | undefined;
  #isClosed = false;

  constructor(
    private readonly clock: Clock,
    private readonly policy: LimitPolicy | undefined,
    private readonly setPaused: (isPaused: boolean) => void,
  ) {}

  /** A hold is never shortened. */
  hold(message: Message, delayMs: number): void {
    const [{ clock, policy }, holdMs] = [this, Math.min(delayMs, HOLD_MS_MAX)];
    if (policy !== undefined) {
      if (policy.accounts.hold(policy.admissionOf(message)!.name!, holdMs)) this.#count += 1;
      return;
    }
    const untilMs = clock.monotonicMs() + holdMs;
    if (this.#isClosed || untilMs <= (this.#pause?.untilMs ?? -Infinity)) return;
    if (this.#pause === undefined) this.#count += 1;
    this.#pause?.timer.cancel();
    const resume = (): void => {
      this.#pause = undefined;
      this.setPaused(false);
    };
    this.#pause = { untilMs, timer: clock.after(holdMs, resume) };
    this.setPaused(true);
  }

  /** The notice never shows the names from `rate.by`, because they may be API keys. */
  health(): Pick<HandlerHealth, 'holds' | 'heldUntilMs' | 'notice'> {
    const { clock, policy } = this;
    const holdsMs = policy?.accounts.holdsMs ?? (this.#pause ? [this.#pause.untilMs - clock.monotonicMs()] : []);
    const counts = policy === undefined && this.#count === 0 ? {} : { holds: this.#count };
    if (holdsMs.length === 0) return counts;
    // Whole seconds keep the jitter between the two clocks out of the announcements.
    const heldUntilMs = Math.round((clock.nowMs() + Math.max(...holdsMs)) / 1_000) * 1_000;
    const subject = policy === undefined ? 'this handler' : `the limit ${policy.name}`;
    const until = `until ${new Date(heldUntilMs).toISOString()}`;
    if (policy?.by === undefined) return { ...counts, heldUntilMs, notice: `SlowDown holds ${subject} ${until}` };
    return { ...counts, notice: `SlowDown holds ${subject} for ${holdsMs.length} of its names, at most ${until}` };
  }

  close(): void {
    this.#isClosed = true;
    this.#pause?.timer.cancel();
    this.policy?.accounts.close();
  }
}
