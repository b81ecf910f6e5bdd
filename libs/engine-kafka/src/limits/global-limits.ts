import type { GlobalConcurrency, GlobalRate, RatePermit } from '@trunkline/bus/engine';
import { type Cluster, PermitClient } from '@trunkline/kafka-client';
import { PERMIT_GRACE_MS_MIN, utf8 } from '@trunkline/kernel';
import { asTrunklineError } from '../errors.js';
import { digestOf } from './digest.js';

/** The engine's global rate and concurrency limits, on Trunkline's broker. */
export class GlobalLimits {
  readonly graceMs: number;
  readonly #client: PermitClient;

  constructor(cluster: Cluster, graceMs: number) {
    this.graceMs = Math.max(PERMIT_GRACE_MS_MIN, Math.ceil(graceMs));
    this.#client = new PermitClient(cluster);
  }

  async acquire({ group, name, count, perMs }: GlobalRate): Promise<RatePermit> {
    const request = { groupId: group, name: name === '' ? '' : digestOf(utf8(name)), count, perMs: Math.ceil(perMs) };
    const { acquired, nextMs } = await this.#client.acquireRatePermit(request).catch(rethrow);
    return { isAcquired: acquired, nextMs };
  }

  update({ group, endsWithProcess, ...update }: GlobalConcurrency): Promise<number> {
    const graceMs = Math.min(update.leaseMs, this.graceMs);
    return this.#client.updatePermits(group, update, endsWithProcess === true ? graceMs : 0).catch(rethrow);
  }
}

function rethrow(reason: unknown): never {
  throw asTrunklineError(reason);
}
