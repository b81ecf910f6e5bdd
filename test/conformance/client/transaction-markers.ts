import { KafkaClient } from '@trunkline/kafka-client';
import { until } from '@trunkline/test-support';
import { nodePorts } from './brokers.js';

/**
 * Call before deleting topics. Apache Kafka 4.3 does not respond to a batch of transaction markers in which a deleted
 * topic follows an existing one. Until that request times out, no transaction ends for any spec that shares the server.
 */
export async function waitForMarkers(bootstrap: string): Promise<void> {
  if (bootstrap !== process.env['TRUNKLINE_TEST_KAFKA']) return;
  const client = new KafkaClient({ bootstrap }, nodePorts());
  const { transactions } = client.admin();
  await until(
    'no transaction is ending',
    async () => (await transactions.list({ states: ['PrepareCommit', 'PrepareAbort'] })).length === 0,
  ).finally(() => client.close());
}
