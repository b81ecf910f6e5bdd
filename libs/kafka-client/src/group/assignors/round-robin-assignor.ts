import { type Assignor, inOrder, topicsOf } from './assignor.js';
import type { TopicPartition } from '../../topic-partition.js';

/** Kafka's `roundrobin` assignor: all partitions of all topics are assigned in rotation. The result equals Java's. */
export const roundRobinAssignor: Assignor = {
  name: 'roundrobin',
  protocol: 'eager',
  assign(peers, partitionsOf) {
    const members = inOrder(peers);
    const subscriptions = new Map(members.map(({ memberId, topics }) => [memberId, new Set(topics)]));
    const assignment = new Map<string, TopicPartition[]>(members.map(({ memberId }) => [memberId, []]));
    let next = 0;
    for (const topic of topicsOf(members)) {
      for (let partition = 0; partition < partitionsOf(topic); partition++) {
        // Every topic here has a subscriber, so this loop ends within one rotation.
        while (!subscriptions.get(members[next % members.length]!.memberId)!.has(topic)) next += 1;
        assignment.get(members[next % members.length]!.memberId)!.push({ topic, partition });
        next += 1;
      }
    }
    return assignment;
  },
};
