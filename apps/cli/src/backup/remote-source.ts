import { type Cluster, KafkaError } from '@trunkline/kafka-client';
import type { BackupSource } from '@trunkline/engine-embedded';
import { BACKUP_CUT_STEPS, BackupCut, BackupRead, errorName } from '@trunkline/kafka-protocol';
import { CliError } from '../core/errors.js';
import { checked } from './checked.js';
import { ClusterSource, type SourceOptions } from './cluster-source.js';

/** Reads from a broker or a cluster, over one connection to each node. A node's session ends when that closes. */
export function remoteSource(cluster: Cluster, limits: SourceOptions): BackupSource {
  const target = { kind: 'anyone' } as const;
  const options = { ...limits, connectionName: 'backup' };
  let nodes: ClusterSource | undefined;
  return {
    async cut(backupSessionId) {
      if (nodes !== undefined) return nodes.cut();
      const { body } = await cluster
        .requestWithRetries(target, BackupCut, { backupSessionId, step: BACKUP_CUT_STEPS.single }, options)
        .catch(explainUnsupported);
      // Only a single broker takes a cut in one request.
      if (errorName(body.errorCode) !== 'INVALID_REQUEST') return checked(body);
      nodes = new ClusterSource(cluster, options);
      return nodes.cut();
    },
    async read(request) {
      if (nodes !== undefined) return nodes.read(request);
      return checked((await cluster.request(target, BackupRead, request, options)).body).batches;
    },
  };
}

function explainUnsupported(reason: unknown): never {
  if (!(reason instanceof KafkaError) || reason.code !== 'UNSUPPORTED_BROKER') throw reason;
  throw new CliError('this broker does not support backups: it is not a Trunkline broker');
}
