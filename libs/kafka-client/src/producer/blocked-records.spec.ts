import { afterEach, expect, it } from '@jest/globals';
import { until } from '@trunkline/test-support';
import { type TestClient, startTestClient } from '../../test/test-client.js';

const VALUE = 'x'.repeat(600);
/** No lookup of the missing topic wakes the producer by chance. */
const NO_RETRIES = { retryBackoffMs: 60_000, retryBackoffMaxMs: 60_000 };

let test: TestClient;
afterEach(() => test.close());

it('sends a blocked record once the record that filled the buffer has expired', async () => {
  test = await startTestClient();
  const producer = test.client.producer({ maxBufferBytes: 1_000, unknownTopicTimeoutMs: 1_000, ...NO_RETRIES });
  await producer.send({ topic: 'mail', partition: 0, value: VALUE });
  const expiring = producer.send({ topic: 'missing', value: VALUE });
  let offset: number | undefined;
  producer.enqueue({ topic: 'mail', partition: 0, value: VALUE }, (_error, _partition, at) => (offset = at));
  await expect(expiring).rejects.toThrow('topic missing');
  await until('the blocked record is written', () => offset !== undefined);
  expect(offset).toBe(1);
});
