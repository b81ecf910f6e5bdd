import { EmbeddedBroker } from '@trunkline/engine-embedded';
import { freePort } from '@trunkline/test-support';
import { describeGuarantees } from '../guarantees/suite.mjs';

describeGuarantees('embedded', async () => {
  const bootstrap = `127.0.0.1:${await freePort()}`;
  const broker = await EmbeddedBroker.start({ memory: true, listeners: `PLAINTEXT://${bootstrap}` });
  return { address: { brokers: [bootstrap] }, createEngine: () => broker.engine(), close: () => broker.close() };
});
