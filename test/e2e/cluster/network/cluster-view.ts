import { readFileSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { compression } from '@trunkline/platform';
import {
  DescribeQuorum,
  ElectLeaders,
  ListGroups,
  Metadata,
  PartitionChangeRecord,
  Reader,
} from '@trunkline/kafka-protocol';
import { batchesIn } from '@trunkline/kafka-records';
import { CLIENT_PORT, type NetworkedNodes } from './networked-nodes.js';
import { until } from './support.js';
import { type Address, requestFrom } from './wire.js';

const METADATA_TOPIC = '__cluster_metadata';
const SETTLE_TIMEOUT_MS = 120_000;
const POLL_MS = 200;
const UNCHANGED_LEADER = -2;

export interface PartitionView {
  readonly topic: string;
  readonly partition: number;
  readonly leader: number;
  readonly isInSync: boolean;
  readonly hasPreferredLeader: boolean;
}

/** Totals since the cluster was formatted. */
export interface Changes {
  /** Of the controller and of partition leaders. */
  readonly elections: number;
  readonly isrChanges: number;
}

/** Reads the state of a healthy cluster without the client under test. */
export class ClusterView {
  constructor(private readonly nodes: NetworkedNodes) {}

  addressOf(id: number): Address {
    return { host: this.nodes.network.address(id), port: CLIENT_PORT };
  }

  controller(): Promise<number> {
    const body = { topics: [{ topicName: METADATA_TOPIC, partitions: [{ partitionIndex: 0 }] }] };
    return this.#until('the quorum has a leader', async () => {
      const found = (await requestFrom(this.addressOf(1), DescribeQuorum, 1, body)).topics[0]?.partitions[0];
      return found?.errorCode === 0 && found.leaderId > 0 ? found.leaderId : undefined;
    });
  }

  async partitions(id = 1): Promise<PartitionView[]> {
    const { topics } = await requestFrom(this.addressOf(id), Metadata, 9, { topics: null });
    return topics.flatMap(({ name, partitions }) =>
      partitions.map(({ partitionIndex, leaderId, isrNodes, replicaNodes }) => ({
        topic: name!,
        partition: partitionIndex,
        leader: leaderId,
        isInSync: isrNodes.length === replicaNodes.length,
        hasPreferredLeader: leaderId === replicaNodes[0],
      })),
    );
  }

  /** The groups that a node coordinates. */
  async groupsOf(id: number): Promise<string[]> {
    return (await requestFrom(this.addressOf(id), ListGroups, 3, {})).groups.map(({ groupId }) => groupId);
  }

  /** Waits until every node reports that every replica is in sync. */
  async waitUntilInSync(): Promise<void> {
    await this.#until('every replica is in sync', () => this.#everywhere(({ isInSync }) => isInSync));
  }

  /** Spreads the leaders over all nodes again. */
  async electPreferredLeaders(): Promise<void> {
    await this.#until('every partition has its preferred leader', async () => {
      if (await this.#everywhere(({ hasPreferredLeader }) => hasPreferredLeader)) return true;
      const body = { electionType: 0, topicPartitions: null, timeoutMs: 2_000 };
      await requestFrom(this.addressOf(1), ElectLeaders, 2, body);
      return false;
    });
  }

  /** Counts in a node's metadata log, because polling would miss a replica that leaves the ISR and returns. */
  changes(): Changes {
    const dir = join(this.nodes.dataDir(1), `${METADATA_TOPIC}-0`);
    const segments = readdirSync(dir).filter((name) => name.endsWith('.log'));
    const epochs = new Set<number>();
    let [elections, isrChanges] = [0, 0];
    for (const batch of segments.flatMap((name) => [...batchesIn(readFileSync(join(dir, name)))])) {
      epochs.add(batch.leaderEpoch);
      if (batch.isControl) continue;
      for (const { value } of batch.records(compression)) {
        // A metadata record starts with its frame version, type and version, which take one byte each.
        if (value?.[1] !== PartitionChangeRecord.key) continue;
        const change = PartitionChangeRecord.read(new Reader(value.subarray(3)), value[2]!);
        if (change.leader !== UNCHANGED_LEADER) elections += 1;
        if (change.isr !== null) isrChanges += 1;
      }
    }
    return { elections: elections + epochs.size, isrChanges };
  }

  async #everywhere(holds: (partition: PartitionView) => boolean): Promise<boolean> {
    const views = await Promise.all(this.nodes.ids.map((id) => this.partitions(id)));
    return views.every((view) => view.every(holds));
  }

  #until<T>(what: string, condition: () => Promise<T>): Promise<Exclude<T, false | undefined>> {
    return until(what, () => sleep(POLL_MS).then(condition), SETTLE_TIMEOUT_MS);
  }
}
