import { randomBytes } from 'node:crypto';
import type { GlobalConcurrency } from '@trunkline/bus/engine';
import { PERMIT_GRACE_MS_MIN, PERMIT_RENEW_MS } from '@trunkline/kernel';
import { withoutSubscriber } from './connection/subscribers.js';
import type { RedisContext } from './context.js';
import type { RedisSettings } from './options.js';
import { UPDATE_PERMITS } from './permit-script.js';

export function permitGraceMs({ leaseMs }: RedisSettings): number {
  return Math.max(PERMIT_GRACE_MS_MIN, Math.ceil(leaseMs));
}

/**
 * Updates the permits of this process. Its presence subscription shows that it is alive while it blocks. A process that
 * waits for a permit takes those of holders that have no such subscription, and have been silent for their grace period.
 */
export class Permits {
  readonly #processId = randomBytes(9).toString('base64url');
  /** By group: the processes that the next update removes, unless they have renewed by then. */
  readonly #absent = new Map<string, readonly string[]>();
  #listening: Promise<unknown> | undefined;
  #connectedMs: number;

  constructor(private readonly context: RedisContext) {
    const { clock } = context.settings;
    this.#connectedMs = clock.monotonicMs();
    context.presence.onReconnect(() => (this.#connectedMs = clock.monotonicMs()));
  }

  async update(update: GlobalConcurrency): Promise<number> {
    const { group, holderId, sequence, limit, inUse, wanted, leaseMs } = update;
    const { keys, reads, settings } = this.context;
    // Redis counts from the last update, and the connection may close as late as the next one.
    const graceMs = PERMIT_RENEW_MS + permitGraceMs(settings);
    const presence = update.endsWithProcess === true && (await this.#listen()) ? ` ${graceMs} ${this.#processId}` : '';
    const connectedForMs = Math.floor(settings.clock.monotonicMs() - this.#connectedMs);
    const args = [
      holderId,
      sequence,
      limit,
      inUse,
      wanted,
      leaseMs,
      presence,
      connectedForMs,
      ...(this.#absent.get(group) ?? []),
    ];
    this.#absent.delete(group);
    const [granted, ...silent] = (await reads.run(UPDATE_PERMITS, [keys.permits(group)], args)) as [
      number,
      ...string[],
    ];
    if (granted < wanted && silent.length > 0) {
      // The script cannot check this: in a cluster, a holder may subscribe on another node.
      const channels = await withoutSubscriber(
        reads,
        silent.map((id) => keys.member(id)),
      );
      this.#absent.set(
        group,
        silent.filter((id) => channels.includes(keys.member(id))),
      );
    }
    return granted;
  }

  /** Resolves with whether it is subscribed. Otherwise its permits last for their whole lease. */
  async #listen(): Promise<boolean> {
    const { presence, keys } = this.context;
    try {
      await (this.#listening ??= presence.listen(keys.member(this.#processId), () => {}));
      return true;
    } catch {
      this.#listening = undefined;
      return false;
    }
  }
}
