/** The smallest number of in-sync replicas of any partition in the cluster of a `KafkaClient`. */
export async function minInSync(client) {
  const admin = client.admin();
  try {
    const names = (await admin.topics.list()).map(({ name }) => name);
    const topics = await admin.topics.describe([...new Set([...names, '__consumer_offsets'])]);
    return Math.min(...[...topics].flatMap(([name]) => topics.value(name).partitions.map(({ isr }) => isr.length)));
  } finally {
    await admin.close();
  }
}
