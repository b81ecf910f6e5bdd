import { ApiError, type Clock, sleep } from '@trunkline/kernel';
import { CONFIG_RESOURCE_TYPES, JOB_STORE_CONFIG } from '@trunkline/broker-metadata';
import { errorName, IncrementalAlterConfigs, type ResponseOf } from '@trunkline/kafka-protocol';
import type { Forwarding } from '../server/forwarding.js';
import { ownRequestContext } from '../server/own-request-context.js';
import type { ReplicaManager } from '../replica/replica-manager.js';

export interface UnmarkOptions {
  readonly forwarding: Forwarding;
  readonly replicas: ReplicaManager;
  readonly clock: Clock;
}

const SET = 0;
/** What a queue on a plain topic gets when it is created. */
const MIN_PLAIN_RETENTION_MS = 604_800_000;
/** The controller responds once live brokers have applied a change, so this wait is rarely needed. */
const APPLY = { checkMs: 20, checksMax: 250 } as const;

/** Turns a queue into a plain topic with the broker's own authority, and waits until this broker has applied that. */
export async function unmarkQueue(topic: string, { forwarding, replicas, clock }: UnmarkOptions): Promise<void> {
  const { retentionMs = -1, retentionBytes = -1 } = replicas.partition(topic, 0)?.config ?? {};
  // Until now, retention applied only to finished jobs.
  const changes = {
    [JOB_STORE_CONFIG]: 'false',
    ...(retentionMs >= 0 && retentionMs < MIN_PLAIN_RETENTION_MS && { 'retention.ms': String(MIN_PLAIN_RETENTION_MS) }),
    ...(retentionBytes >= 0 && { 'retention.bytes': '-1' }),
  };
  const configs = Object.entries(changes).map(([name, value]) => ({ name, configOperation: SET, value }));
  const resources = [{ resourceType: CONFIG_RESOURCE_TYPES.topic, resourceName: topic, configs }];
  const context = ownRequestContext(IncrementalAlterConfigs.versions[1]);
  const response = await forwarding.forward(IncrementalAlterConfigs, { resources, validateOnly: false }, context);
  const [outcome] = (response as ResponseOf<typeof IncrementalAlterConfigs>).responses;
  if (outcome?.errorCode !== 0) throw new ApiError(errorName(outcome?.errorCode ?? -1), outcome?.errorMessage ?? '');
  for (let checks = 0; replicas.partition(topic, 0)?.config.isQueue === true; checks++) {
    if (checks === APPLY.checksMax) throw new ApiError('REQUEST_TIMED_OUT', `${topic} is still a queue on this broker`);
    await sleep(clock, APPLY.checkMs);
  }
}
