import { type PermitUpdate, sleep } from '@trunkline/kernel';
import { ConcurrencyPermits, RatePermit, type RatePermitRequest } from '@trunkline/kafka-protocol';
import type { Cluster, Target } from '../cluster/cluster.js';
import { KafkaError } from '../error.js';

/** The backoff before each retry. The bus keeps asking after the last one, and reports the error in health. */
const RETRY_DELAYS_MS = [0, 20, 100, 250, 500];
/** Short enough to try another broker several times within a lease. */
const REQUEST = { connectionName: 'permits', timeoutMs: 3_000 };

interface Routed {
  readonly errorCode: number;
  readonly errorMessage: string | null;
  readonly coordinatorId: number;
}

/** Requests the permits of global limits from their coordinator. Any broker knows which node that is. */
export class PermitClient {
  readonly #coordinators = new Map<string, number>();

  constructor(private readonly cluster: Cluster) {}

  /** A retry after a lost response wastes a permit. It never exceeds the rate. */
  async acquireRatePermit(
    request: RatePermitRequest,
  ): Promise<{ readonly acquired: boolean; readonly nextMs: number }> {
    return await this.#send(request.groupId, (to) => this.cluster.request(to, RatePermit, request, REQUEST));
  }

  /** Resolves with the number of further permits. */
  async updatePermits(groupId: string, update: PermitUpdate, graceMs = 0): Promise<number> {
    const request = { groupId, ...update, graceMs };
    const { granted } = await this.#send(groupId, (to) =>
      this.cluster.request(to, ConcurrencyPermits, request, REQUEST),
    );
    return granted;
  }

  async #send<Body extends Routed>(
    group: string,
    send: (to: Target) => Promise<{ readonly body: Body }>,
  ): Promise<Body> {
    for (let attempt = 0; ; attempt++) {
      const nodeId = this.#coordinators.get(group) ?? -1;
      let coordinatorId = -1;
      try {
        const { body } = await send(nodeId < 0 ? { kind: 'anyone' } : { kind: 'node', nodeId });
        ({ coordinatorId } = body);
        KafkaError.check(body.errorCode, `the limits of group ${group}`, body.errorMessage);
        return body;
      } catch (reason) {
        const isRetriable = reason instanceof KafkaError && reason.retriable;
        if (!isRetriable || attempt === RETRY_DELAYS_MS.length) throw reason;
      } finally {
        this.#coordinators.set(group, coordinatorId);
      }
      await sleep(this.cluster.ports.clock, RETRY_DELAYS_MS[attempt]!);
    }
  }
}
