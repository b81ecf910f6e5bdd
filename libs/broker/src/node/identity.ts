import { shellCommand } from '@trunkline/kernel';
import { type MetaProperties, metaProperties, readMetaProperties } from '@trunkline/broker-metadata';
import type { BrokerConfig } from '../config/broker-config.js';
import { type FormatVoterOptions, type VoterFormat, formatVoter } from '../quorum/format-voter.js';
import { startWaitWarnings } from '../quorum/quorum-wait.js';
import { StartFault } from '../core/start-fault.js';

export interface IdentityOptions extends FormatVoterOptions {
  readonly formatVoter?: VoterFormat;
  /** Fetches the cluster id from the voters. */
  readonly fetchClusterId: () => Promise<string>;
}

/**
 * Reads the node's identity from `meta.properties`. A blank directory is formatted here for a single node or a node
 * that is not a voter, because no election depends on what it held before. A voter is formatted only on request,
 * because it may be an initial voter or one that lost its disk.
 */
export async function identityOf(options: IdentityOptions): Promise<MetaProperties> {
  const { config, disk, random, clusterId, fetchClusterId } = options;
  const { dataDir, nodeId, cluster } = config;
  if (cluster.isAlone) return metaProperties(disk, dataDir, nodeId, random, clusterId);
  const isFormatted = (await readMetaProperties(disk, dataDir)) !== undefined;
  if (isFormatted) return metaProperties(disk, dataDir, nodeId, random, clusterId);
  if (cluster.isController && options.formatVoter !== undefined) return formatVoter(options, options.formatVoter);
  if (cluster.isController) throw unformatted(config, clusterId);
  if (clusterId !== undefined) return metaProperties(disk, dataDir, nodeId, random, clusterId);
  const warnings = startWaitWarnings(options);
  return metaProperties(disk, dataDir, nodeId, random, await fetchClusterId().finally(() => warnings.cancel()));
}

function unformatted({ dataDir, nodeId }: BrokerConfig, clusterId = 'ID'): StartFault {
  const command = shellCommand`trunkline-broker format --data-dir ${dataDir} --cluster-id ${clusterId} --node-id ${nodeId}`;
  const join = 'add --join if the cluster has run before, with or without this node';
  return new StartFault(`the data directory ${dataDir} is not formatted: run "${command}"; ${join}`);
}
