import type { Disk, Clock, Logger } from '@trunkline/kernel';
import type { MetadataManager, QuorumMetadataLog } from '@trunkline/broker-metadata';
import type { BrokerConfig } from '../config/broker-config.js';
import type { ControllerChannel } from '../peers/controller-channel.js';
import type { Peers } from '../peers/peers.js';
import { joinMsMax } from './join-cluster.js';
import { metadataDirOf } from '../directories/metadata-directory.js';
import type { CloseStack } from '../core/close-stack.js';
import { StartFault } from '../core/start-fault.js';
import { verifyDirectoryId } from '../quorum/wiped-disk.js';
import { resignLeadership } from '../quorum/resign-leadership.js';
import { rejectRivalQuorum } from '../quorum/rival-quorum.js';
import { VoterAutoJoin } from '../quorum/voter-auto-join.js';

interface Dependencies {
  readonly config: BrokerConfig;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly metadata: MetadataManager;
  readonly peers: Peers;
  readonly controllerChannel: ControllerChannel;
  readonly quorum: QuorumMetadataLog | undefined;
}

export interface QuorumLifecycleOptions {
  readonly components: Dependencies;
  readonly disk: Disk;
  readonly isDiskHung: () => boolean;
  readonly closeStack: CloseStack;
  /** Called when the metadata replica has failed permanently. */
  readonly onEnded: ((reason: StartFault) => void) | undefined;
}

/** The resignation timeout, in election timeouts. A successor starts its election immediately. */
const RESIGN_ELECTIONS = 2;
/** The number of fetch timeouts after which a silent voter counts as gone. */
const QUIET_FETCHES = 2;
const DISK_CHECK_MS = 1_000;

/** Makes this node resign at shutdown or when its disk hangs, and shut down if its metadata replica fails. */
export function watchQuorum({ components, isDiskHung, closeStack, onEnded }: QuorumLifecycleOptions): void {
  const { quorum, metadata, clock, config, logger } = components;
  if (quorum === undefined) return;
  const limitMs = RESIGN_ELECTIONS * config.integer('controller.quorum.election.timeout.ms');
  closeStack.add(() => resignLeadership({ quorum, metadata, clock, limitMs }));
  // A leader whose disk hangs keeps serving fetches, so its followers would never start an election.
  const checkDisk = (): void => {
    if (isDiskHung() && quorum.status.role === 'leader') quorum.resign();
    timer = clock.after(DISK_CHECK_MS, checkDisk);
  };
  let timer = clock.after(DISK_CHECK_MS, checkDisk);
  closeStack.add(async () => timer.cancel());
  quorum.onFailed = ({ message }) => {
    onEnded?.(new StartFault(message));
    closeStack.close().catch((error: unknown) => logger.error(`shutdown failed: ${String(error)}`));
  };
}

/** Waits until this node may join the quorum under its directory id. Rejects as the two checks do. */
export async function verifyOwnDirectoryId(components: Dependencies): Promise<void> {
  const { quorum, config, metadata, peers, clock, logger } = components;
  if (quorum === undefined) return;
  const { nodeId, cluster } = config;
  const { clusterId } = metadata.image;
  const voters = cluster.voters.map((voter) => voter.nodeId);
  const options = { nodeId, clusterId, quorum, voters, peers, clock, logger, limitMs: joinMsMax(config) };
  await verifyDirectoryId(options);
  await rejectRivalQuorum(options, quorum.status);
}

/** Lets a voter with a blank disk replace its former self in the voter set, unless auto-join is disabled. */
export async function startAutoJoin({ components, disk, closeStack }: QuorumLifecycleOptions): Promise<void> {
  const { quorum, config, metadata, controllerChannel: channel, clock, logger } = components;
  const { isController, voters, controllerListener: name } = config.cluster;
  if (quorum === undefined || !isController || !config.flag('controller.quorum.auto.join.enable')) return;
  const { self } = quorum.status;
  const autoJoin = new VoterAutoJoin({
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
  closeStack.add(async () => autoJoin.close());
  await autoJoin.start();
}
