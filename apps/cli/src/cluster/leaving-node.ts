import { type ConfigChanges, KafkaError } from '@trunkline/kafka-client';
import { requestStep } from './decommission-request.js';
import { Disks } from './disks.js';
import type { Operation } from './operation.js';

/** With the value `*`, the controller places no new replicas on the broker (KIP-1066). */
const CORDONED = 'cordoned.log.dirs';

/**
 * Records the steps of a decommission in the cluster. Each step falls back to Kafka's requests on its own, because the
 * controller can change between releases during a rolling upgrade.
 */
export class LeavingNode {
  #wasLeaving = false;

  constructor(
    private readonly operation: Operation,
    readonly nodeId: number,
    /** Kafka's requests reach the cordon only through the node itself. */
    private readonly isReachable: boolean,
  ) {}

  async start(): Promise<void> {
    const { operation, nodeId } = this;
    this.#wasLeaving = (await requestStep(operation, nodeId, 'start')) !== undefined;
    operation.note(
      this.#wasLeaving || (await this.#cordon())
        ? `node ${nodeId} gets no new partitions; "--cancel" reverts this`
        : `this cluster cannot cordon node ${nodeId}, so partitions that it gets meanwhile are moved too`,
    );
  }

  /** Resolves with whether the node was leaving. */
  async cancel(): Promise<boolean> {
    const { operation, nodeId } = this;
    const wasLeaving = await this.#isLeaving();
    if ((await requestStep(operation, nodeId, 'cancel')) === undefined) {
      (await operation.admin.configs.alter([{ type: 'broker', name: String(nodeId), remove: [CORDONED] }])).check();
    }
    return wasLeaving === true;
  }

  /** A node that has never been seen leaving may not have applied its cordon yet, or may not support one. */
  async isCancelled(): Promise<boolean> {
    const isLeaving = await this.#isLeaving();
    this.#wasLeaving ||= isLeaving === true;
    return this.#wasLeaving && isLeaving === false;
  }

  /** The controller confirms that the node has no replicas, and accepts no cancellation afterwards. */
  async commit(): Promise<void> {
    if (!this.#wasLeaving) await requestStep(this.operation, this.nodeId, 'start');
    await requestStep(this.operation, this.nodeId, 'commit');
  }

  async finish(): Promise<void> {
    const { operation, nodeId } = this;
    if (!this.#wasLeaving) await requestStep(operation, nodeId, 'start');
    if ((await requestStep(operation, nodeId, 'finish')) === undefined) {
      await operation.admin.cluster.unregisterBroker(nodeId).catch(unless('BROKER_ID_NOT_REGISTERED'));
      operation.note(`this controller cannot keep node ${nodeId} out, so make sure that nothing restarts it`);
    }
    operation.note(`node ${nodeId} is unregistered`);
  }

  /** Undefined if neither the controller nor the node reports it. */
  async #isLeaving(): Promise<boolean | undefined> {
    const { operation, nodeId } = this;
    const status = await requestStep(operation, nodeId, 'describe');
    if (status !== undefined) return status.stage !== 'none';
    const disks = await Disks.read(operation.admin, this.isReachable ? [nodeId] : []);
    return disks.responded(nodeId) ? disks.isCordoned(nodeId) : undefined;
  }

  async #cordon(): Promise<boolean> {
    if (!this.isReachable) return false;
    const change: ConfigChanges = { type: 'broker', name: String(this.nodeId), set: { [CORDONED]: '*' } };
    const [failure] = (await this.operation.admin.configs.alter([change])).failures;
    if (failure !== undefined && !failure[1].is('INVALID_CONFIG')) throw failure[1];
    this.#wasLeaving = (await this.#isLeaving()) === true;
    return failure === undefined;
  }
}

/** Ignores the error that a retry gets if its first attempt took effect. */
export function unless(code: KafkaError['code']): (reason: unknown) => void {
  return (reason) => {
    if (!(reason instanceof KafkaError && reason.code === code)) throw reason;
  };
}
