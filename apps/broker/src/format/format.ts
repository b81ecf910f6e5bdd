import { ApiError, asError, nodeId } from '@trunkline/kernel';
import {
  type MetaProperties,
  firstDirectoryId,
  formatDirectory,
  readMetaProperties,
  writeBootstrapRecords,
} from '@trunkline/broker-metadata';
import { crc32c, nodeRandom } from '@trunkline/platform';
import { diskOf } from '../command-disk.js';
import { parseScramOption } from './scram-option.js';

/** The identity to write to a data directory. */
export interface FormatOptions {
  readonly dataDir: string;
  readonly clusterId: string;
  readonly nodeId: number;
  /** True if the cluster has run before, and the node is new or has a blank disk. False for an initial voter. */
  readonly join: boolean;
  /** The values of `--add-scram`. Every initial voter needs the same ones, because any may become the first leader. */
  readonly addScram?: readonly string[];
}

/** The directory cannot be formatted as requested. The message is printed without a stack trace. */
export class FormatError extends Error {
  override readonly name = 'ConfigFault';
}

/** Writes the `meta.properties` of a cluster node. Rejects with a {@link FormatError}. */
export async function formatNode(options: FormatOptions): Promise<MetaProperties> {
  const { dataDir, clusterId, join, addScram = [] } = options;
  if (!Number.isInteger(options.nodeId) || options.nodeId < 0 || options.nodeId > NODE_ID_MAX) {
    throw new FormatError(`--node-id must be an integer from 0 to ${NODE_ID_MAX}`);
  }
  if (dataDir.includes(',')) {
    const others = 'the others are formatted when the node starts';
    throw new FormatError(`--data-dir must name one directory, the first of log.dirs; ${others}`);
  }
  if (join && addScram.length > 0) {
    throw new FormatError(
      '--add-scram applies only to a new cluster; add users to a running one through the admin API',
    );
  }
  const users = await Promise.all(addScram.map(parseScramOption)).catch((reason: unknown) => {
    throw new FormatError(`--add-scram ${asError(reason).message}`);
  });
  const id = nodeId(options.nodeId);
  const directoryId = join ? nodeRandom.uuid() : firstDirectoryId(clusterId, id);
  const properties = { clusterId, nodeId: id, directoryId };
  try {
    const disk = diskOf([dataDir]);
    // The users come first, so that an interrupted run cannot leave a formatted directory without them.
    if (users.length > 0 && !(await isFormatted(dataDir))) await writeBootstrapRecords(disk, dataDir, users, crc32c);
    await formatDirectory(disk, dataDir, properties);
  } catch (reason) {
    if (!(reason instanceof ApiError)) throw reason;
    throw new FormatError(reason.detail, { cause: reason });
  }
  return properties;
}

/** Whether a directory has been formatted. Creates it if it is missing. */
export async function isFormatted(dataDir: string): Promise<boolean> {
  return (await identityOf(dataDir)) !== undefined;
}

/** Whether a directory has been formatted for this node of this cluster. */
export async function isFormattedAs(node: Pick<FormatOptions, 'dataDir' | 'clusterId' | 'nodeId'>): Promise<boolean> {
  const found = await identityOf(node.dataDir);
  return found?.clusterId === node.clusterId && found.nodeId === node.nodeId;
}

async function identityOf(dataDir: string): Promise<MetaProperties | undefined> {
  const disk = diskOf([dataDir]);
  await disk.makeDir(dataDir);
  return readMetaProperties(disk, dataDir);
}

const NODE_ID_MAX = 2 ** 31 - 1;
