import { utf8 } from '@trunkline/kernel';
import {
  type Decoded,
  Heartbeat,
  JoinGroup,
  LeaveGroup,
  SyncGroup,
  encodeAssignment,
  encodeSubscription,
} from '@trunkline/kafka-protocol';
import type { RawClient } from '@trunkline/test-support';
import type { Conversation } from './conversation.js';
import { createGroup } from './topics.js';

/** Encodes the JoinGroup metadata of a consumer that subscribes to these topics. */
export const subscription = (...topics: string[]): Uint8Array => encodeSubscription(1, { topics, userData: null });

/** Encodes an assignment as the group leader sends it. */
export const assignment = (topic: string, ...partitions: number[]): Uint8Array =>
  encodeAssignment(1, { assignedPartitions: [{ topic, partitions }], userData: null });

export interface JoinOptions {
  readonly version?: number;
  readonly memberId?: string;
  readonly instanceId?: string | null;
  readonly sessionTimeoutMs?: number;
  readonly rebalanceTimeoutMs?: number;
  readonly protocolType?: string;
  readonly protocols?: readonly (readonly [name: string, metadata: Uint8Array | string])[];
}

/**
 * A group member on its own connection. It records every response and uses the returned id and generation in later
 * requests.
 */
export class Member {
  memberId = '';
  generationId = -1;

  private constructor(
    private readonly conversation: Conversation,
    readonly client: RawClient,
    readonly groupId: string,
    readonly label: string,
    private readonly instanceId: string | null,
  ) {}

  static async of(
    conversation: Conversation,
    groupId: string,
    label: string,
    instanceId: string | null = null,
  ): Promise<Member> {
    return new Member(conversation, await conversation.connect(), groupId, label, instanceId);
  }

  /** The first member of a new group, joined and synced. */
  static async alone(conversation: Conversation, base: string, options: JoinOptions = {}): Promise<Member> {
    const groupId = await createGroup(conversation, await conversation.connect(), base);
    const member = await Member.of(conversation, groupId, 'first', options.instanceId ?? null);
    await member.join(options);
    await member.sync();
    return member;
  }

  /** Joins the group, with a second request if the version requires a member id first. */
  async join(options: JoinOptions = {}): Promise<Decoded<(typeof JoinGroup)['response']> | undefined> {
    const first = await this.joinOnce(options);
    return first?.errorCode === 79 ? this.joinOnce(options) : first;
  }

  async joinOnce(options: JoinOptions = {}): Promise<Decoded<(typeof JoinGroup)['response']> | undefined> {
    const version = options.version ?? 5;
    const protocols = (options.protocols ?? [['range', subscription('t')]]).map(([name, metadata]) => ({
      name,
      metadata: typeof metadata === 'string' ? utf8(metadata) : metadata,
    }));
    const response = await this.conversation.send(this.client, `${this.label} joins`, JoinGroup, version, {
      groupId: this.groupId,
      sessionTimeoutMs: options.sessionTimeoutMs ?? 30_000,
      rebalanceTimeoutMs: options.rebalanceTimeoutMs ?? 30_000,
      memberId: options.memberId ?? this.memberId,
      groupInstanceId: version < 5 ? null : options.instanceId === undefined ? this.instanceId : options.instanceId,
      protocolType: options.protocolType ?? 'consumer',
      protocols,
    });
    if (response?.errorCode === 0 || response?.errorCode === 79) {
      this.memberId = response.memberId;
      if (response.errorCode === 0) this.generationId = response.generationId;
    }
    return response;
  }

  /** Sends SyncGroup. The leader passes each member's assignment in `assigned`. */
  async sync(assigned: readonly (readonly [string, Uint8Array])[] = [], options: SyncOptions = {}) {
    const version = options.version ?? 3;
    return this.conversation.send(this.client, `${this.label} syncs`, SyncGroup, version, {
      groupId: this.groupId,
      generationId: options.generationId ?? this.generationId,
      memberId: options.memberId ?? this.memberId,
      groupInstanceId: version < 3 ? null : (options.instanceId ?? this.instanceId),
      protocolType: options.protocolType ?? null,
      protocolName: options.protocolName ?? null,
      assignments: assigned.map(([memberId, bytes]) => ({ memberId, assignment: bytes })),
    });
  }

  async heartbeat(label = 'heartbeats', options: SyncOptions = {}) {
    const version = options.version ?? 3;
    return this.conversation.send(this.client, `${this.label} ${label}`, Heartbeat, version, {
      groupId: this.groupId,
      generationId: options.generationId ?? this.generationId,
      memberId: options.memberId ?? this.memberId,
      groupInstanceId: version < 3 ? null : (options.instanceId ?? this.instanceId),
    });
  }

  async leave(label = 'leaves') {
    const members = [{ memberId: this.memberId, groupInstanceId: this.instanceId }];
    return this.conversation.send(this.client, `${this.label} ${label}`, LeaveGroup, 3, {
      groupId: this.groupId,
      members,
    });
  }
}

interface SyncOptions {
  readonly version?: number;
  readonly generationId?: number;
  readonly memberId?: string;
  readonly instanceId?: string;
  readonly protocolType?: string;
  readonly protocolName?: string;
}
