import { afterAll, expect, it } from '@jest/globals';
import { json, topic } from '@trunkline/bus';
import { kafka } from '@trunkline/engine-kafka';
import { KafkaClient } from '@trunkline/kafka-client';
import {
  type ApacheKafka,
  apacheKafkaVersion,
  describeUnless,
  freePorts,
  startApacheKafka,
  until,
  whyLeftOut,
} from '@trunkline/test-support';
import type { ResetPreview } from '../../../../libs/console/src/cluster/api-types.js';
import { deadLetterTests } from '../../../../libs/console/test/dead-letter-tests.js';
import { OperationsFixture, WAIT_MS } from '../../../../libs/console/test/operations-fixture.js';
import { queueTests } from '../../../../libs/console/test/queue-tests.js';
import { resetTests } from '../../../../libs/console/test/reset-tests.js';

describeUnless(whyLeftOut('Apache Kafka', apacheKafkaVersion()), "the console's operations API on Apache Kafka", () => {
  let server: ApacheKafka;
  const fixture = new OperationsFixture(async () => {
    const properties = { 'share.coordinator.state.topic.num.partitions': '1' };
    server = await startApacheKafka({ port: await freePorts(2), properties });
    return kafka({ brokers: [server.bootstrap], connectTimeoutMs: WAIT_MS, commitMs: 20 });
  });
  afterAll(() => server.close());
  queueTests(fixture);
  deadLetterTests(fixture);
  resetTests(fixture);

  it("keeps a stopped group's reset after its offsets have expired", async () => {
    const { app, api } = fixture;
    const [Rebates, group] = [topic('rebates', json<string>(), { partitions: 1 }), 'rebates.shop'];
    const seen: string[] = [];
    const handleUntil = async (last: string) => {
      const handler = app.subscribe(Rebates, (event) => void seen.push(event), { from: 'earliest' });
      await app.publish(Rebates, last);
      await until(`${last} is handled`, () => seen.includes(last), WAIT_MS);
      await handler.close(WAIT_MS);
    };
    await handleUntil('early');
    await app.publish(Rebates, 'bad');
    const preview = () => api.get<ResetPreview>(`/cluster/reset-preview?group=${group}&to=latest`);
    const { moves } = await until(
      'the group has stopped',
      () => preview().then((each) => !each.blocker && each),
      WAIT_MS,
    );
    await api.post('/cluster/reset', { group, moves, confirm: true });
    (await app.native(KafkaClient).admin().groups.delete([group])).check();
    await handleUntil('later');
    expect(seen).toEqual(['early', 'later']);
  });
});
