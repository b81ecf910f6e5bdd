import type { Disk } from '@trunkline/kernel';
import { joinMsMax } from '../node/join-cluster.js';
import { metadataDirOf } from '../node/metadata-log-of.js';
import type { Opened } from '../opened.js';
import type { Parts } from '../parts.js';
import { StartFault } from '../start-fault.js';
import { recogniseDisk } from './first-disk.js';
import { handOver } from './hand-over.js';
import { VoterPlace } from './voter-place.js';

export interface QuorumLifeOptions {
  readonly parts: Parts;
  readonly disk: Disk;
  readonly opened: Opened;
  /** Called when the metadata replica has failed permanently. */
  readonly onEnded: ((reason: StartFault) => void) | undefined;
}

/** The resignation timeout, in election timeouts. A successor starts its election immediately. */
const HAND_OVER_ELECTIONS = 2;
/** The number of fetch timeouts after which a silent voter counts as gone. */
const QUIET_FETCHES = 2;

/** Makes this node resign at shutdown, and shut down if its metadata replica fails. */
export function takePart({ parts, opened, onEnded }: QuorumLifeOptions): void {
  const { quorum, metadata, clock, config, logger } = parts;
  if (quorum === undefined) return;
  const limitMs = HAND_OVER_ELECTIONS * config.integer('controller.quorum.election.timeout.ms');
  opened.add(() => handOver({ quorum, metadata, clock, limitMs }));
  quorum.onFailed = ({ message }) => {
    onEnded?.(new StartFault(message));
    opened.close().catch((error: unknown) => logger.error(`shutdown failed: ${String(error)}`));
  };
}

/** Waits until this node may join the quorum under its directory id. Rejects as {@link verifyDirectoryId} does. */
export async function recogniseOwnDisk(parts: Parts): Promise<void> {
  const { quorum, config, metadata, peers, clock, logger } = parts;
  if (quorum === undefined) return;
  const { nodeId, cluster } = config;
  const { clusterId } = metadata.image;
  const voters = cluster.voters.map((voter) => voter.nodeId);
  await recogniseDisk({ nodeId, clusterId, quorum, voters, peers, clock, logger, limitMs: joinMsMax(config) });
}

/** Lets a voter with a blank disk replace its former self in the voter set, unless auto-join is disabled. */
export async function takePlace({ parts, disk, opened }: QuorumLifeOptions): Promise<void> {
  const { quorum, config, metadata, controllerChannel: channel, clock, logger } = parts;
  const { isController, voters, controllerListener: name } = config.cluster;
  if (quorum === undefined || !isController || !config.flag('controller.quorum.auto.join.enable')) return;
  const { self } = quorum.status;
  const place = new VoterPlace({
    clusterId: metadata.image.clusterId,
    self,
    listeners: voters.flatMap(({ nodeId, host, port }) => (nodeId === self.id ? [{ name, host, port }] : [])),
    status: () => quorum.status,
    channel,
    disk,
    dir: metadataDirOf(config),
    clock,
    logger,
    quietMs: QUIET_FETCHES * config.integer('controller.quorum.fetch.timeout.ms'),
  });
  opened.add(async () => place.close());
  await place.start();
}
