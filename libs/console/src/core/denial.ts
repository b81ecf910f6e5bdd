import { TrunklineError } from '@trunkline/bus';
import { KafkaError } from '@trunkline/kafka-client';
import { HttpError } from './route.js';

/** The error for an action that the cluster's ACLs do not allow. */
export function missingRight(detail: string, options?: ErrorOptions): HttpError {
  return new HttpError(403, `The console's principal lacks a right: ${detail}`, options);
}

/** Undefined unless `reason` is a denial by the cluster's ACLs. */
export function asMissingRight(reason: unknown): HttpError | undefined {
  if (!(reason instanceof TrunklineError) || reason.code !== 'ENGINE_REFUSED') return undefined;
  // The error of a batch has that of its first message as its cause.
  const { detail, cause } = reason.cause instanceof TrunklineError ? reason.cause : reason;
  // A broker gives a producer its id only if it may write somewhere. The client's advice is about producer options.
  if (cause instanceof KafkaError && cause.is('CLUSTER_AUTHORIZATION_FAILED')) {
    return missingRight('it may not write to any topic. Grant Write on the topics that this action changes.');
  }
  if (!detail.includes('_AUTHORIZATION_FAILED')) return undefined;
  // The job store names only the partition.
  return missingRight(/^\S+\/\d+: /.test(detail) ? `topic ${detail}` : detail);
}
