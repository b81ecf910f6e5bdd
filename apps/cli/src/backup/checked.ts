import { ApiError } from '@trunkline/kernel';
import { errorName } from '@trunkline/kafka-protocol';
import { CliError } from '../core/errors.js';

/** Returns the response to BackupCut or BackupRead, or throws its error. */
export function checked<T extends { readonly errorCode: number; readonly errorMessage: string | null }>(body: T): T {
  if (body.errorCode === 0) return body;
  const code = errorName(body.errorCode);
  if (code === 'CLUSTER_AUTHORIZATION_FAILED') {
    throw new CliError('a backup needs the right ClusterAction on the cluster');
  }
  throw new ApiError(code, body.errorMessage ?? '');
}
