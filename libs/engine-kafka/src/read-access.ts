import type { Admin } from '@trunkline/kafka-client';

/** False if the broker does not report a topic's authorized operations. */
export async function isReadDenied(admin: Admin, topic: string): Promise<boolean> {
  const described = await admin.topics.describe([topic], { includeAuthorizedOperations: true });
  return described.get(topic)?.value?.authorizedOperations?.includes('read') === false;
}
