import { ApiError } from '@trunkline/kernel';
import type { MetadataManager } from '@trunkline/broker-metadata';
import { ApiVersions, DescribeCluster, Produce } from '@trunkline/kafka-protocol';
import type { AnyHandler } from '../server/handler.js';

interface Dependencies {
  readonly metadata: MetadataManager;
}

const NODE_CLIENT_ID = /^node-\d+@([\w-]+)$/;
/** Nodes learn from the first two that they are in the wrong cluster, and never send the third. */
const UNGUARDED_KEYS: ReadonlySet<number> = new Set([ApiVersions.key, DescribeCluster.key, Produce.key]);

/**
 * Makes a handler reject the nodes of another cluster, which name theirs in the client id. Most requests between nodes
 * have no field for it. The former nodes of a rebuilt cluster still know its addresses and credentials, and could
 * otherwise end its transactions.
 */
export function rejectingForeignNodes<Inner>(inner: AnyHandler<Inner>): AnyHandler<Inner & Dependencies> {
  if (UNGUARDED_KEYS.has(inner.api.key)) return inner;
  return {
    ...inner,
    handle(request, components, context) {
      const { clientId } = context;
      const theirs = clientId?.startsWith('node-') === true ? NODE_CLIENT_ID.exec(clientId)?.[1] : undefined;
      if (theirs !== undefined && theirs !== components.metadata.image.clusterId) {
        throw new ApiError('INCONSISTENT_CLUSTER_ID', 'the sending node belongs to another cluster');
      }
      return inner.handle(request, components, context);
    },
  };
}
