import { fromUtf8 } from '@trunkline/kernel';
import { compression } from '@trunkline/platform';
import {
  type Encodable,
  IncrementalAlterConfigs,
  ShareAcknowledge,
  ShareFetch,
  ShareGroupHeartbeat,
  errorName,
} from '@trunkline/kafka-protocol';
import { batchesIn } from '@trunkline/kafka-records';
import type { Sender, TestTopic } from './data-fixture.js';

export const [ACCEPT, RELEASE, RENEW] = [1, 2, 4];

export async function configureGroup(sender: Sender, resourceName: string, configs: Readonly<Record<string, string>>) {
  const entries = Object.entries(configs).map(([name, value]) => ({
    name: `share.${name}`,
    configOperation: 0,
    value,
  }));
  const resources = [{ resourceType: 32, resourceName, configs: entries }];
  const { responses } = await sender.send(IncrementalAlterConfigs, 1, { resources, validateOnly: false });
  if (responses[0]!.errorCode !== 0) throw new Error(`${responses[0]!.errorMessage}`);
}

/** A member of a share group that sends raw requests for one partition. */
export class RawShareMember {
  sessionEpoch = 0;
  memberEpoch = 0;
  partition = 0;

  constructor(
    public sender: Sender,
    readonly groupId: string,
    readonly memberId: string,
    public topic: TestTopic,
  ) {}

  /** Returns the assigned partitions, null if they are unchanged, or the error. */
  async heartbeat(memberEpoch = this.memberEpoch) {
    const subscribedTopicNames = memberEpoch === 0 ? [this.topic.name] : null;
    const request = { groupId: this.groupId, memberId: this.memberId, memberEpoch, subscribedTopicNames };
    const response = await this.sender.send(ShareGroupHeartbeat, 1, request);
    if (response.errorCode !== 0) return errorName(response.errorCode);
    this.memberEpoch = response.memberEpoch;
    return response.assignment?.topicPartitions.flatMap(({ partitions }) => partitions) ?? null;
  }

  /** Returns the acquired records as `value x deliveryCount`, or the error. */
  async fetch(fields: Partial<Encodable<(typeof ShareFetch)['request']>> = {}) {
    const limits = { maxWaitMs: 20_000, minBytes: 1, maxBytes: 1_000_000, maxRecords: 500, batchSize: 500 };
    const response = await this.sender.send(ShareFetch, 2, {
      ...this.#session([]),
      ...limits,
      forgottenTopicsData: [],
      ...fields,
    });
    const only = response.responses[0]?.partitions.find(({ partitionIndex }) => partitionIndex === this.partition);
    const code = response.errorCode || (only?.errorCode ?? 0);
    if (code !== 0) return errorName(code);
    return [...batchesIn(only?.records ?? new Uint8Array(0))].flatMap((batch) =>
      [...batch.records(compression)].flatMap(({ offset, value }) => {
        const range = only!.acquiredRecords.find(
          ({ firstOffset, lastOffset }) => firstOffset <= offset && offset <= lastOffset,
        );
        return range === undefined ? [] : [`${fromUtf8(value!)} x${range.deliveryCount}`];
      }),
    );
  }

  async acknowledge(firstOffset: number, lastOffset: number, type: number) {
    const request = this.#session([{ firstOffset, lastOffset, acknowledgeTypes: [type] }]);
    const response = await this.sender.send(ShareAcknowledge, 2, { ...request, isRenewAck: type === RENEW });
    return errorName(response.errorCode || response.responses[0]!.partitions[0]!.errorCode);
  }

  /** Continues on another connection, with a new session. */
  reconnect(sender: Sender): this {
    this.sender = sender;
    this.sessionEpoch = 0;
    return this;
  }

  #session(acknowledgementBatches: { firstOffset: number; lastOffset: number; acknowledgeTypes: number[] }[]) {
    const topics = [
      { topicId: this.topic.id, partitions: [{ partitionIndex: this.partition, acknowledgementBatches }] },
    ];
    return { groupId: this.groupId, memberId: this.memberId, shareSessionEpoch: this.sessionEpoch++, topics };
  }
}
