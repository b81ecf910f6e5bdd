import { ZERO_UUID, type NodeId, type Uuid } from '@trunkline/kernel';
import type { BrokerImage, PartitionImage } from '../../image/image.js';

/** Kafka's reserved directory ids (KIP-858). No real directory may use one. */
export const RESERVED_DIRECTORIES = {
  /** The replica was created before directories had ids. */
  migrating: ZERO_UUID,
  /** The broker has not reported the replica's directory yet. */
  unassigned: 'AAAAAAAAAAAAAAAAAAAAAQ' as Uuid,
  /** The replica was in an unknown directory that is offline. */
  lost: 'AAAAAAAAAAAAAAAAAAAAAg' as Uuid,
} as const;

const RESERVED: ReadonlySet<Uuid> = new Set(Object.values(RESERVED_DIRECTORIES));

export function isReserved(directory: Uuid): boolean {
  return RESERVED.has(directory);
}

/** Returns the directory of a new replica. A broker with several directories chooses one and reports it later. */
export function directoryOfNew(broker: BrokerImage | undefined): Uuid {
  if (broker === undefined) return RESERVED_DIRECTORIES.unassigned;
  const [only = RESERVED_DIRECTORIES.migrating, ...more] = broker.logDirs;
  return more.length === 0 ? only : RESERVED_DIRECTORIES.unassigned;
}

/** Whether a broker has the directory. It does not if the disk has failed or was replaced. */
export function hasDirectory({ logDirs }: BrokerImage, directory: Uuid): boolean {
  if (directory === RESERVED_DIRECTORIES.lost) return false;
  return logDirs.length === 0 || RESERVED.has(directory) || logDirs.includes(directory);
}

/** The directory of one replica of a partition. */
export function directoryIn({ replicas, directories }: PartitionImage, id: NodeId): Uuid {
  return directories[replicas.indexOf(id)] ?? RESERVED_DIRECTORIES.unassigned;
}
