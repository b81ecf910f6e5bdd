import { Admin, type Cluster, type TopicImage } from '@trunkline/client';

/**
 * For each topic on which a group has committed offsets, how many partitions the topic had when the group last ran.
 *
 * A group with `from: 'latest'` commits every partition when it is first assigned. The partitions after the last committed
 * one were therefore added while the group was stopped.
 */
export async function coveredPartitions(
  cluster: Cluster,
  groupId: string,
  topics: readonly TopicImage[],
  timeoutMs: number,
): Promise<ReadonlyMap<string, number>> {
  const partitions = topics.flatMap(({ name, partitions: all }) =>
    all.map(({ partition }) => ({ topic: name, partition })),
  );
  const admin = new Admin(cluster);
  try {
    const committed = (await admin.groups.listOffsets([{ groupId, partitions }], { timeoutMs })).value(groupId);
    const covered = partitions.filter((partition) => committed.get(partition)?.value !== undefined);
    return new Map(covered.map(({ topic, partition }) => [topic, partition + 1]));
  } finally {
    await admin.close();
  }
}
