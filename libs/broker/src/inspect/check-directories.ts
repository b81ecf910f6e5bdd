import { type Crc32c, type Disk, asError } from '@trunkline/kernel';
import { type Finding, type LogReport, checkLog, readOwnIdentity } from '@trunkline/broker-log';
import {
  type MetaProperties,
  type MetadataImage,
  RESERVED_DIRECTORIES,
  checkMetadataLog,
  readMetaProperties,
} from '@trunkline/broker-metadata';
import { METADATA_DIR } from '../directories/metadata-directory.js';

/** The result of checking the data directories of one node. */
export interface DirectoryReport {
  readonly logs: readonly LogReport[];
  /** The findings about the directories, followed by those of every log. */
  readonly findings: readonly Finding[];
}

/** Verifies the data directories of a stopped node, and compares their partitions with its metadata. It only reads. */
export function checkDirectories(disk: Disk, dirs: readonly string[], crc32c: Crc32c): Promise<DirectoryReport> {
  return new DirectoryCheck(disk, crc32c).run(dirs);
}

class DirectoryCheck {
  readonly #findings: Finding[] = [];
  readonly #logs: LogReport[] = [];
  readonly #identities: MetaProperties[] = [];
  /** The paths of the partitions on disk, by `topicId/partition`. */
  readonly #partitions = new Map<string, string>();
  #hasMetadata = false;
  #image: MetadataImage | undefined;

  constructor(
    private readonly disk: Disk,
    private readonly crc32c: Crc32c,
  ) {}

  async run(dirs: readonly string[]): Promise<DirectoryReport> {
    for (const dir of dirs) {
      await this.#checkDirectory(dir).catch((reason: unknown) => this.#report('error', asError(reason).message));
    }
    if (this.#image !== undefined) this.#compareWithMetadata(this.#image);
    else if (!this.#hasMetadata && this.#partitions.size > 0) {
      this.#report('error', `there are partitions, but no ${METADATA_DIR}; list all directories of the node`);
    }
    return { logs: this.#logs, findings: [...this.#findings, ...this.#logs.flatMap(({ findings }) => findings)] };
  }

  async #checkDirectory(dir: string): Promise<void> {
    const identity = await readMetaProperties(this.disk, dir);
    if (identity === undefined)
      return this.#report('error', `${dir} is not a data directory: it has no meta.properties`);
    const { clusterId, nodeId } = this.#identities[0] ?? identity;
    if (identity.clusterId !== clusterId || identity.nodeId !== nodeId) {
      const owner = `node ${identity.nodeId} of cluster ${identity.clusterId}`;
      return this.#report('error', `${dir} belongs to ${owner}, not to node ${nodeId} of cluster ${clusterId}`);
    }
    this.#identities.push(identity);
    const names = await this.disk.list(dir);
    const partitionsBefore = this.#partitions.size;
    for (const name of names) {
      await this.#checkEntry(dir, name).catch((reason: unknown) => this.#report('error', asError(reason).message));
    }
    if (this.#partitions.size > partitionsBefore && !names.includes('.kafka_cleanshutdown')) {
      const why = 'the node crashed, or it is running and this check is unreliable';
      this.#report('warning', `${dir} was not shut down cleanly: ${why}`);
    }
  }

  async #checkEntry(dir: string, name: string): Promise<void> {
    const path = `${dir}/${name}`;
    if (name === METADATA_DIR) {
      const { image, ...report } = await checkMetadataLog(this.disk, path, this.crc32c);
      this.#hasMetadata = true;
      this.#image = image;
      this.#logs.push(report);
      return;
    }
    const identity = await readOwnIdentity(this.disk, dir, name);
    if (identity !== undefined) {
      this.#partitions.set(`${identity.topicId}/${identity.partition}`, path);
      this.#logs.push(await checkLog(this.disk, path, this.crc32c));
    } else if (/-(\d+|stray|damaged)$/.test(name)) {
      this.#report('warning', `${path} is not a partition in use, and was not checked`);
    }
  }

  #compareWithMetadata(image: MetadataImage): void {
    const { nodeId } = this.#identities[0]!;
    const given = new Set([
      ...this.#identities.map(({ directoryId }) => directoryId),
      ...Object.values(RESERVED_DIRECTORIES),
    ]);
    for (const topic of image.topics) {
      for (const { index, replicas, directories, isr, elr, lastKnownElr } of topic.partitions) {
        if (this.#partitions.delete(`${topic.id}/${index}`) || !replicas.includes(nodeId)) continue;
        const directory = directories[replicas.indexOf(nodeId)];
        const name = `${topic.name}-${index}`;
        if (directory !== undefined && !given.has(directory)) {
          this.#report('warning', `${name} is in the directory with id ${directory}, which was not checked`);
          continue;
        }
        const isReliedOn = [isr, elr, lastKnownElr].some((ids) => ids.includes(nodeId));
        this.#report(isReliedOn ? 'error' : 'warning', `${name} is assigned to this node, but has no directory`);
      }
    }
    for (const path of this.#partitions.values()) {
      this.#report('warning', `${path} is not in the metadata: its topic was deleted, or the metadata is older`);
    }
  }

  #report(severity: Finding['severity'], message: string): void {
    this.#findings.push({ severity, message });
  }
}
