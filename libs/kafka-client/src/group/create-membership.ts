import type { Cluster } from '../cluster/cluster.js';
import { ClassicRequester } from './classic/classic-requester.js';
import type { ClassicRequest, ClassicResponse } from './classic/classic-requests.js';
import { ClassicMembership } from './classic/classic-membership.js';
import { SessionLease } from './classic/session-lease.js';
import { ConsumerRequester } from './consumer-protocol/consumer-requester.js';
import type { HeartbeatParams, HeartbeatResult } from './consumer-protocol/heartbeat.js';
import { ConsumerMembership } from './consumer-protocol/consumer-membership.js';
import type { GroupSettings } from './group-options.js';
import type { GroupTopics } from './group-topics.js';
import { type MembershipOwner, MembershipDriver } from './membership-driver.js';

/** The state machine of either protocol. */
export type Machine = ClassicMembership | ConsumerMembership;
/** A driver, restricted to the inputs that both protocols share. */
export type Driver = Pick<MembershipDriver<ClassicRequest, ClassicResponse>, 'abandon'> & {
  step(input: SharedInput): void;
};
type SharedInput = Exclude<Parameters<MembershipDriver<ClassicRequest, never>['step']>[0], { kind: 'response' }>;

interface MembershipRuntime {
  readonly machine: Machine;
  readonly driver: Driver;
  readonly lease?: SessionLease | undefined;
}

/** Creates a classic-protocol membership. It joins on its own connection, because the coordinator holds joins. */
export function createClassicMembership(
  cluster: Cluster,
  settings: GroupSettings,
  topics: GroupTopics,
  owner: MembershipOwner,
): MembershipRuntime {
  const connectionName = connectionOf(cluster, settings);
  const isCooperative = settings.assignors.every(({ protocol }) => protocol === 'cooperative');
  const lease = settings.leaseMs === undefined ? undefined : new SessionLease(settings, settings.leaseMs);
  const machine = new ClassicMembership({ ...settings, isCooperative }, lease);
  const member = {
    mayRepeat: (nowMs: number): boolean => machine.repeatHeartbeat(nowMs),
    accepted(nowMs: number): void {
      const sentMs = machine.acceptHeartbeat(nowMs);
      if (sentMs !== undefined) owner.confirmed?.(sentMs);
    },
  };
  const requester = new ClassicRequester(cluster, settings, topics, connectionName, member, lease);
  const driver = new MembershipDriver<ClassicRequest, ClassicResponse>(
    cluster,
    settings.groupId,
    machine,
    requester,
    owner,
    connectionName,
  );
  return { machine, driver, lease };
}

/** Creates a consumer-protocol membership (KIP-848). The coordinator never holds its requests. */
export function createConsumerMembership(
  cluster: Cluster,
  settings: GroupSettings,
  _topics: GroupTopics,
  owner: MembershipOwner,
): MembershipRuntime {
  const machine = new ConsumerMembership({ ...settings, memberId: cluster.ports.random.uuid() });
  const requester = new ConsumerRequester(cluster, settings);
  const connectionName = connectionOf(cluster, settings);
  const driver = new MembershipDriver<HeartbeatParams, HeartbeatResult>(
    cluster,
    settings.groupId,
    machine,
    requester,
    owner,
    connectionName,
  );
  return { machine, driver };
}

function connectionOf(cluster: Cluster, { groupId }: GroupSettings): string {
  return `group-${groupId}-${cluster.ports.random.uuid()}`;
}
