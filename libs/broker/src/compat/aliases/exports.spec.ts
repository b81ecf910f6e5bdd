import { expect, it } from '@jest/globals';
import { startTestBroker } from '@trunkline/testing';
import { Delayed, NO_ANSWER, NO_RESPONSE, Purgatory } from '../../index.js';

it('the deprecated names refer to their replacements', async () => {
  expect([Delayed, NO_ANSWER]).toEqual([Purgatory, NO_RESPONSE]);
  const running = await startTestBroker();
  try {
    const { broker } = running;
    expect(broker.parts).toBe(broker.components);
    expect(broker.figures()).toEqual(broker.stats());
  } finally {
    await running.stop();
  }
});
