import type { Clock } from '@trunkline/kernel';
import type { MetadataManager } from '@trunkline/broker-metadata';
import type { BrokerConfig } from '../config/broker-config.js';
import type { GroupCoordinator } from '../groups/group-coordinator.js';
import type { ActiveController } from '../node/active-controller.js';
import type { ControllerChannel } from '../peers/controller-channel.js';
import type { Peers } from '../peers/peers.js';
import type { ReplicaManager } from '../replica/replica-manager.js';
import type { Scheduler } from '../server/scheduler.js';
import type { Shares } from '../share/shares.js';

/** The components of the broker that the move of a topic into the job store uses. */
export interface MoveComponents {
  readonly config: BrokerConfig;
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  readonly metadata: MetadataManager;
  readonly peers: Peers;
  readonly controllerChannel: ControllerChannel;
  readonly activeController: ActiveController;
  readonly replicas: ReplicaManager;
  readonly groups: GroupCoordinator;
  readonly shares: Pick<Shares, 'state'>;
}
