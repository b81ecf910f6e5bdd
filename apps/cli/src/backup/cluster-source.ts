import { type Cluster, KafkaError, type RequestOptions } from '@trunkline/kafka-client';
import type { BackupSource } from '@trunkline/engine-embedded';
import { ApiError, type Uuid, ZERO_UUID, sleep } from '@trunkline/kernel';
import {
  type AnyApi,
  BACKUP_CUT_STEPS,
  BackupCut,
  BackupRead,
  type Decoded,
  type Encodable,
} from '@trunkline/kafka-protocol';
import { CliError } from '../core/errors.js';
import { checked } from './checked.js';

type Cut = Awaited<ReturnType<BackupSource['cut']>>;
type ReadRequest = Parameters<BackupSource['read']>[0];
type CutResponse = Decoded<typeof BackupCut.response>;

export interface SourceOptions extends RequestOptions {
  /** Limits each read, and the attempts at one cut. */
  readonly timeoutMs: number;
}

/** A frozen node must not use up the time for a cut: the next attempt finds it fenced. */
const STEP_TIMEOUTS_MS = { open: 5_000, hold: 2_000, release: undefined } as const;
const ATTEMPTS_MIN = 3;
/** Up to as much again is added at random, so that two backups do not keep colliding. */
const BACKOFF_MS = 500;
/** The errors of a node that is changing its role, is busy or has lost a log. Another attempt may not need it. */
const TRANSIENT_CODES: ReadonlySet<string> = new Set([
  'BROKER_NOT_AVAILABLE',
  'FENCED_LEADER_EPOCH',
  'FETCH_SESSION_ID_NOT_FOUND',
  'KAFKA_STORAGE_ERROR',
  'NOT_ENOUGH_REPLICAS_AFTER_APPEND',
  'NOT_LEADER_OR_FOLLOWER',
  'REQUEST_TIMED_OUT',
  'UNKNOWN_LEADER_EPOCH',
  'UNKNOWN_TOPIC_OR_PARTITION',
]);

/** Cuts a cluster, and reads each log from the leader that cut it; see docs/internals/backups.md. */
export class ClusterSource implements BackupSource {
  readonly #sessionIds = new Map<number, Uuid>();
  /** The node of each log in the latest cut. */
  readonly #leaders = new Map<string, number>();
  /** The nodes that have failed to respond since that cut, so that not each of their logs waits for a timeout. */
  readonly #unreachable = new Map<number, KafkaError>();

  constructor(
    private readonly cluster: Cluster,
    private readonly options: SourceOptions,
  ) {}

  async cut(): Promise<Cut> {
    const { clock, random } = this.cluster.ports;
    const { timeoutMs, signal } = this.options;
    const deadlineMs = clock.monotonicMs() + timeoutMs;
    for (let attempt = 1; ; attempt += 1) {
      signal?.throwIfAborted();
      try {
        return await this.#attemptCut();
      } catch (reason) {
        if (!isTransient(reason)) throw reason;
        if (attempt >= ATTEMPTS_MIN && clock.monotonicMs() > deadlineMs) {
          throw new CliError(`cannot back up the cluster: ${reason.message}`, { cause: reason });
        }
      }
      await sleep(clock, BACKOFF_MS + random.below(BACKOFF_MS), signal);
    }
  }

  async read(request: ReadRequest): Promise<Uint8Array> {
    const nodeId = this.#leaders.get(keyOf(request))!;
    const body = { ...request, backupSessionId: this.#sessionIds.get(nodeId)! };
    try {
      const failure = this.#unreachable.get(nodeId);
      if (failure !== undefined) throw failure;
      return checked(await this.#send(nodeId, BackupRead, body, {})).batches;
    } catch (reason) {
      if (!isTransient(reason)) throw reason;
      if (reason instanceof KafkaError) this.#unreachable.set(nodeId, reason);
      throw new ApiError('NOT_LEADER_OR_FOLLOWER', `node ${nodeId} no longer serves it: ${reason.message}`);
    }
  }

  async #attemptCut(): Promise<Cut> {
    await this.cluster.refresh();
    const nodeIds = [...this.cluster.image.brokers.keys()];
    // Connecting and logging in come first, so that no hold waits for them, or for a node that is down.
    requireEveryBroker(nodeIds, valuesOf(await this.#onEach(nodeIds, 'open')));
    // No node is released before all are held. Then nothing in the cut can depend on a record after it.
    const held = await this.#onEach(nodeIds, 'hold');
    const holders = nodeIds.filter((_nodeId, index) => held[index]!.status === 'fulfilled');
    const released = await this.#onEach(holders, 'release');
    valuesOf(held);
    const parts = valuesOf(released);
    requireEveryBroker(nodeIds, parts);
    if (new Set(parts.map(({ clusterId, metadataEndOffset }) => `${clusterId} ${metadataEndOffset}`)).size > 1) {
      throw new ApiError('REQUEST_TIMED_OUT', 'its nodes have different metadata');
    }
    this.#unreachable.clear();
    this.#leaders.clear();
    for (const [index, part] of parts.entries()) {
      for (const log of part.logs) this.#leaders.set(keyOf(log), nodeIds[index]!);
    }
    const logs = parts.flatMap((part) =>
      part.logs.map((log) => ({ ...log, sourceId: `${part.backupSessionId} ${log.leaderEpoch}` })),
    );
    // This order spreads the reads over the nodes.
    return { ...parts[0]!, logs: logs.toSorted((left, right) => (keyOf(left) < keyOf(right) ? -1 : 1)) };
  }

  #onEach(
    nodeIds: readonly number[],
    step: keyof typeof STEP_TIMEOUTS_MS,
  ): Promise<readonly PromiseSettledResult<CutResponse>[]> {
    const options = { timeoutMs: STEP_TIMEOUTS_MS[step] ?? this.options.timeoutMs };
    return Promise.allSettled(
      nodeIds.map(async (nodeId) => {
        const body = { backupSessionId: this.#sessionIds.get(nodeId) ?? ZERO_UUID, step: BACKUP_CUT_STEPS[step] };
        const response = checked(await this.#send(nodeId, BackupCut, body, options));
        this.#sessionIds.set(nodeId, response.backupSessionId);
        return response;
      }),
    );
  }

  #send<A extends AnyApi>(
    nodeId: number,
    api: A,
    body: Encodable<A['request']>,
    options: RequestOptions,
  ): Promise<Decoded<A['response']>> {
    return new Promise((resolve, reject) => {
      const all = { ...this.options, ...options, failsOnConnectError: true };
      this.cluster.send(nodeId, api, body, all, (error, response) => (error ? reject(error) : resolve(response!.body)));
    });
  }
}

/** A broker that is not fenced may lead partitions, even if Metadata no longer lists it. */
function requireEveryBroker(nodeIds: readonly number[], responses: readonly CutResponse[]): void {
  if (responses.length === 0) throw new ApiError('BROKER_NOT_AVAILABLE', 'no broker is running');
  const missing = responses.flatMap(({ brokerIds }) => brokerIds).find((nodeId) => !nodeIds.includes(nodeId));
  if (missing === undefined) return;
  const advice = 'check that a majority of the voters is running';
  throw new ApiError('BROKER_NOT_AVAILABLE', `node ${missing} is unavailable, and has not been fenced; ${advice}`);
}

/** Throws the first failure. */
function valuesOf<T>(results: readonly PromiseSettledResult<T>[]): readonly T[] {
  return results.map((result) => {
    if (result.status === 'rejected') throw result.reason;
    return result.value;
  });
}

function isTransient(reason: unknown): reason is KafkaError | ApiError {
  if (reason instanceof KafkaError) return reason.retriable;
  return reason instanceof ApiError && TRANSIENT_CODES.has(reason.code);
}

function keyOf({ topicId, partition }: Pick<ReadRequest, 'topicId' | 'partition'>): string {
  return `${topicId} ${partition}`;
}
