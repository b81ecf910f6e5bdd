import { kafka } from '@trunkline/engine-kafka';
import { freePort } from '@trunkline/test-support';
import { describeGuarantees } from '../guarantees/suite.mjs';
import { startTrunkline } from './trunkline-process.js';

describeGuarantees('broker', async () => {
  const server = await startTrunkline(await freePort());
  const address = { brokers: [server.bootstrap] };
  return { address, createEngine: () => kafka(address), close: () => server.close() };
});
