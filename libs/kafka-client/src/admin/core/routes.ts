import { FindCoordinator, Metadata } from '@trunkline/kafka-protocol';
import type { CoordinatorType, Target } from '../../cluster/cluster.js';
import { KafkaError } from '../../error.js';
import type { TopicPartition } from '../../topic-partition.js';
import type { AdminCall } from './admin-call.js';
import { TOPIC, byTopic } from './keys.js';
import type { Destination } from './execute.js';
import type { RoutingTracker } from './retry-tracker.js';

type Route<Key> = (keys: readonly Key[], tracker: RoutingTracker<Key>) => Promise<readonly Destination<Key>[]>;

export const ANY_BROKER: Target = Object.freeze({ kind: 'anyone' });
export const CONTROLLER: Target = Object.freeze({ kind: 'controller' });

/** Routes all items to any broker. */
export function toAnyBroker<Key>(keys: readonly Key[]): readonly Destination<Key>[] {
  return [{ target: ANY_BROKER, keys }];
}

/** Routes all items to the controller, or the broker that forwards to it. Retries look it up again. */
export function toController<Key>(call: AdminCall): Route<Key> {
  return async (keys, tracker) => {
    if (tracker.attempts > 0) await call.scope.cluster.refresh();
    return [{ target: CONTROLLER, keys }];
  };
}

/** Routes each item to the broker that it names. */
export function toNodes<Key>(nodeOf: (key: Key) => number): (keys: readonly Key[]) => readonly Destination<Key>[] {
  return (keys) => toEachNode(keys, nodeOf);
}

/**
 * Routes each partition to its leader. Leaders are requested in every round, because the client's cached metadata
 * rarely covers an admin call's topics, and the response also says why a topic is rejected.
 */
export function toLeaders<Key extends TopicPartition>(call: AdminCall): Route<Key> {
  return async (keys, tracker) => {
    const leaderOf = new Map<Key, number>();
    const topics = byTopic(keys);
    const chunk = call.scope.settings.maxItemsPerRequest;
    for (let from = 0; from < topics.length; from += chunk) {
      await findLeaders(call, topics.slice(from, from + chunk), tracker, leaderOf);
    }
    return toEachNode([...leaderOf.keys()], (key) => leaderOf.get(key)!);
  };
}

async function findLeaders<Key extends TopicPartition>(
  call: AdminCall,
  topics: readonly { readonly topic: string; readonly partitions: readonly Key[] }[],
  tracker: RoutingTracker<Key>,
  leaderOf: Map<Key, number>,
): Promise<void> {
  const { body } = await call.request(
    ANY_BROKER,
    Metadata,
    {
      topics: topics.map(({ topic }) => ({ name: topic })),
      allowAutoTopicCreation: false,
    },
    { versionMin: 4 },
  );
  const byName = new Map(body.topics.map((topic) => [topic.name, topic]));
  for (const { topic, partitions } of topics) {
    const found = byName.get(topic);
    if (found === undefined) continue;
    const rejection = KafkaError.ofCode(found.errorCode, TOPIC.text(topic));
    const leaders = new Map(found.partitions.map(({ partitionIndex, leaderId }) => [partitionIndex, leaderId]));
    for (const key of partitions) {
      const leader = leaders.get(key.partition);
      const about = `topic ${topic}/${key.partition}`;
      if (rejection !== undefined) tracker.reject(key, rejection);
      else if (leader === undefined) {
        tracker.reject(
          key,
          new KafkaError('UNKNOWN_TOPIC_OR_PARTITION', `the topic has ${leaders.size} partitions`, { about }),
        );
      } else if (leader < 0)
        tracker.reject(key, new KafkaError('LEADER_NOT_AVAILABLE', 'the partition has no leader', { about }));
      else leaderOf.set(key, leader);
    }
  }
}

/** Routes each item to its group or transaction coordinator. Lookups are batched (KIP-699). */
export function toCoordinators<Key>(call: AdminCall, type: CoordinatorType, keyOf: (key: Key) => string): Route<Key> {
  return async (keys, tracker) => {
    const nodeOf = new Map<Key, number>();
    const byName = Map.groupBy(keys, keyOf);
    const names = [...byName.keys()];
    const chunk = call.scope.settings.maxItemsPerRequest;
    for (let from = 0; from < names.length; from += chunk) {
      for (const found of await findCoordinators(call, type, names.slice(from, from + chunk))) {
        const error = KafkaError.ofCode(found.errorCode, `${KEY_LABELS[type]} ${found.key}`, found.errorMessage);
        for (const key of byName.get(found.key) ?? []) {
          if (error !== undefined) tracker.reject(key, error);
          else nodeOf.set(key, found.nodeId);
        }
      }
    }
    return toEachNode([...nodeOf.keys()], (key) => nodeOf.get(key)!);
  };
}

const KEY_LABELS: Readonly<Record<CoordinatorType, string>> = {
  group: 'group',
  transaction: 'transactional id',
  share: 'share partition',
};
const KEY_TYPES: Readonly<Record<CoordinatorType, number>> = { group: 0, transaction: 1, share: 2 };
/** The first FindCoordinator version that supports each type. */
const MIN_VERSIONS: Readonly<Record<CoordinatorType, number>> = { group: 0, transaction: 1, share: 6 };
/** The first FindCoordinator version that accepts several keys. */
const BATCHED_VERSION = 4;

interface FoundCoordinator {
  readonly key: string;
  readonly nodeId: number;
  readonly errorCode: number;
  readonly errorMessage: string | null;
}

async function findCoordinators(
  call: AdminCall,
  type: CoordinatorType,
  names: readonly string[],
): Promise<readonly FoundCoordinator[]> {
  const keyType = KEY_TYPES[type];
  const found: FoundCoordinator[] = [];
  while (found.length < names.length) {
    const key = names[found.length]!;
    const { version, body } = await call.request(
      ANY_BROKER,
      FindCoordinator,
      (negotiated) => {
        if (negotiated >= BATCHED_VERSION) return { keyType, coordinatorKeys: names };
        return negotiated === 0 ? { key } : { keyType, key };
      },
      { versionMin: MIN_VERSIONS[type] },
    );
    if (version >= BATCHED_VERSION) return body.coordinators;
    const { errorCode, errorMessage, nodeId } = body;
    found.push({ key, nodeId, errorCode, errorMessage });
  }
  return found;
}

/** Requests the current list of live brokers. */
export async function liveBrokers(call: AdminCall): Promise<readonly number[]> {
  const { body } = await call.request(ANY_BROKER, Metadata, { topics: [] }, { versionMin: 1 });
  return body.brokers.map(({ nodeId }) => nodeId);
}

function toEachNode<Key>(keys: readonly Key[], nodeOf: (key: Key) => number): readonly Destination<Key>[] {
  return [...Map.groupBy(keys, nodeOf)].map(([nodeId, of]) => ({ target: { kind: 'node', nodeId }, keys: of }));
}
