import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { KafkaClient } from '@trunkline/kafka-client';
import { describeUnless, until } from '@trunkline/test-support';
import { type RunningBroker, apacheKafka, apacheKafkaSkipReason, nodePorts } from './brokers.js';

const TOPIC = `cluster-throttle-${Date.now()}`;
const CLIENT_ID = `${TOPIC}-client`;
const RATE = 'producer_byte_rate';

/** Our broker has no quotas and never throttles a client. */
describeUnless(apacheKafkaSkipReason, 'a client that exceeds its quota on Apache Kafka', () => {
  let running: RunningBroker;
  let admin: KafkaClient;

  beforeAll(async () => {
    running = await apacheKafka.start();
    admin = new KafkaClient({ bootstrap: running.bootstrap }, nodePorts());
    (await admin.admin().topics.create([{ name: TOPIC, partitions: 1 }])).check();
  });

  afterAll(async () => {
    await setQuota(null);
    await admin.admin().topics.delete([TOPIC]);
    await admin.close();
    await running.close();
  });

  async function setQuota(bytesPerSecond: number | null): Promise<void> {
    const entity = { 'client-id': CLIENT_ID };
    const change = bytesPerSecond === null ? { remove: [RATE] } : { set: { [RATE]: bytesPerSecond } };
    (await admin.admin().clientQuotas.alter([{ entity, ...change }])).check();
  }

  it('sends nothing until the throttle time has passed, and loses no record', async () => {
    await setQuota(20_000);
    // The controller responds before the broker has the quota, and bytes sent until then are not counted.
    const { clientQuotas } = admin.admin();
    await until(
      'the quota is visible',
      async () => (await clientQuotas.describe({ 'client-id': CLIENT_ID })).length > 0,
    );
    const { clock } = nodePorts();
    let throttledUntilMs = 0;
    let throttles = 0;
    const earlyByMs: number[] = [];
    const observer = {
      throttled: (api: string, _: number, throttleTimeMs: number) => {
        if (api !== 'Produce') return;
        throttles += 1;
        throttledUntilMs = Math.max(throttledUntilMs, clock.monotonicMs() + throttleTimeMs);
      },
      requestSent: (api: string) => {
        const remainingMs = throttledUntilMs - clock.monotonicMs();
        if (api === 'Produce' && remainingMs > 0) earlyByMs.push(remainingMs);
      },
    };
    const client = new KafkaClient({ bootstrap: running.bootstrap, clientId: CLIENT_ID, observer }, nodePorts());
    try {
      const producer = client.producer();
      const offsets: number[] = [];
      for (let at = 0; at < 8; at++) {
        const { offset } = await producer.send({ topic: TOPIC, value: new Uint8Array(30_000) });
        offsets.push(offset);
      }
      expect(offsets).toEqual([0, 1, 2, 3, 4, 5, 6, 7]);
      expect(throttles).toBeGreaterThan(0);
      expect(earlyByMs.filter((remainingMs) => remainingMs > 2)).toEqual([]);
    } finally {
      await client.close();
    }
  });
});
