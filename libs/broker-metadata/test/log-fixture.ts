import { silentLogger, type Logger } from '@trunkline/kernel';
import { crc32c } from '@trunkline/platform';
import { ManualClock, SimDisk, SimRandom, type SimDiskOptions } from '@trunkline/test-support';
import { DiskMetadataLog } from '../src/storage/disk-metadata-log.js';
import { MetadataManager } from '../src/metadata-manager.js';
import { newTopic, registration, staticConfig } from './fixture.js';

const DATA_DIR = 'data';
export const DIR = `${DATA_DIR}/metadata`;
/** The first file of the log. */
export const FIRST_LOG = `${DIR}/00000000000000000000.log`;

/** A simulated disk with a metadata log that can be opened repeatedly. */
export class LogFixture {
  readonly disk: SimDisk;
  readonly random: SimRandom;
  readonly warnings: string[] = [];
  readonly clock = new ManualClock();
  readonly logger: Logger = { ...silentLogger, warn: (message) => void this.warnings.push(message) };

  constructor(
    options: SimDiskOptions,
    private readonly bytesBetweenSnapshots = 1 << 20,
    private readonly statics = staticConfig(),
  ) {
    this.disk = new SimDisk(options);
    this.random = new SimRandom(options.seed + 1);
  }

  log(): DiskMetadataLog {
    const { disk, clock, logger } = this;
    return new DiskMetadataLog({ disk, dir: DIR, clock, crc32c, logger });
  }

  async open(): Promise<MetadataManager> {
    await this.disk.makeDir(DATA_DIR);
    await this.disk.syncDir('/'); // The data directory is durable before the test starts.
    const { random, statics, bytesBetweenSnapshots } = this;
    return MetadataManager.open({
      log: this.log(),
      clusterId: 'c',
      random,
      statics,
      bytesBetweenSnapshots,
    });
  }
}

/** Registers broker 1. */
export async function register(manager: MetadataManager, random: SimRandom): Promise<void> {
  await manager.submit((controller) => controller.registerBroker(registration(1, random)));
}

/** Creates a topic, or rejects with its error. */
export async function create(manager: MetadataManager, name: string, partitionCount = 1): Promise<void> {
  const [outcome] = await manager.submit((controller) => controller.createTopics([newTopic(name, { partitionCount })]));
  if (outcome?.error !== undefined) throw outcome.error;
}

/** Returns the sorted topic names. */
export function topicNames({ image }: Pick<MetadataManager, 'image'>): readonly string[] {
  return Array.from(image.topics, ({ name }) => name).toSorted();
}
