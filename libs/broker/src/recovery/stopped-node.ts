import { type Disk, systemCode, utf8 } from '@trunkline/kernel';
import { readWhole, replaceFile } from '@trunkline/broker-log';
import { type MetaProperties, changeClusterId, readMetaProperties } from '@trunkline/broker-metadata';
import { METADATA_DIR, QUORUM_STATE } from '../directories/metadata-directory.js';
import { OLDER_COPY_MARKER, RECOVERY_MARKER } from '../quorum/stale-disk.js';
import { StartFault } from '../core/start-fault.js';

/** The locked data directories of a cluster node that is not running. */
export class StoppedNode {
  private constructor(
    private readonly disk: Disk,
    private readonly dirs: readonly string[],
    readonly identity: MetaProperties,
    readonly metadataDir: string,
    /** An earlier recovery of this node was interrupted. */
    readonly isUnfinished: boolean,
  ) {}

  /** Runs `task` while it holds the locks. Rejects with a {@link StartFault} if the directories are not such a node's. */
  static async use<T>(disk: Disk, dirs: readonly string[], task: (node: StoppedNode) => Promise<T>): Promise<T> {
    const locks = [];
    try {
      const identities = await Promise.all(dirs.map((dir) => identityOf(disk, dir)));
      for (const dir of dirs) locks.push(await lock(disk, dir));
      const listings = await Promise.all(dirs.map((dir) => disk.list(dir)));
      const at = listings.findIndex((names) => names.includes(METADATA_DIR));
      if (at === -1) throw new StartFault(`there is no ${METADATA_DIR} in ${dirs.join(', ')}`);
      const [identity, metadataDir] = [identities[at]!, `${dirs[at]}/${METADATA_DIR}`];
      const names = await disk.list(metadataDir);
      const isUnfinished = names.includes(RECOVERY_MARKER);
      if (!isUnfinished && !names.includes(QUORUM_STATE)) {
        throw new StartFault(`${dirs[at]} has never been part of a quorum; a single node needs no recovery`);
      }
      const foreign = identities.findIndex(
        ({ nodeId, clusterId }) => nodeId !== identity.nodeId || (!isUnfinished && clusterId !== identity.clusterId),
      );
      if (foreign !== -1) throw new StartFault(`${dirs[foreign]} and ${dirs[at]} belong to different nodes`);
      return await task(new StoppedNode(disk, dirs, identity, metadataDir, isUnfinished));
    } finally {
      for (const held of locks) await held.release();
    }
  }

  /** Where {@link moveToCluster} keeps the former metadata. */
  get savedMetadataDir(): string {
    return `${this.metadataDir}.${this.identity.clusterId}.saved`;
  }

  /**
   * Saves a copy of the metadata, lets `rewrite` change it, and gives every directory the new cluster id. A marker keeps
   * the node from starting in between.
   */
  async moveToCluster(clusterId: string, rewrite: () => Promise<void>): Promise<void> {
    const { disk, metadataDir, savedMetadataDir } = this;
    if (!this.isUnfinished) {
      await disk.makeDir(savedMetadataDir);
      for (const name of await disk.list(metadataDir)) {
        await replaceFile(disk, savedMetadataDir, name, await readWhole(disk, `${metadataDir}/${name}`));
      }
      await disk.syncDir(metadataDir.slice(0, -METADATA_DIR.length));
      await replaceFile(disk, metadataDir, RECOVERY_MARKER, utf8(`${this.identity.clusterId}\n`));
    }
    await rewrite();
    await disk.remove(`${metadataDir}/${OLDER_COPY_MARKER}`);
    for (const dir of this.dirs) await changeClusterId(disk, dir, clusterId);
    await disk.remove(`${metadataDir}/${RECOVERY_MARKER}`);
    await disk.syncDir(metadataDir);
  }
}

async function identityOf(disk: Disk, dir: string): Promise<MetaProperties> {
  const identity = await readMetaProperties(disk, dir).catch((reason: unknown) => {
    if (systemCode(reason) === 'ENOENT') return undefined;
    throw reason;
  });
  if (identity === undefined) throw new StartFault(`${dir} is not a data directory: it has no meta.properties`);
  return identity;
}

function lock(disk: Disk, dir: string): ReturnType<Disk['lock']> {
  return disk.lock(`${dir}/.lock`).catch((reason: unknown) => {
    throw systemCode(reason) === 'ELOCKED' ? new StartFault(`${dir} is in use; stop the node first`) : reason;
  });
}
