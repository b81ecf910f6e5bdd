import { expect, it } from '@jest/globals';
import { startProcess } from '@trunkline/test-support';

it('SIGTERM lets running handlers of a hybrid application finish', async () => {
  const app = await startProcess('test/e2e/shutdown-app.mjs', []);
  await app.stop();
  expect(app.lines.toSorted()).toEqual(['finished the event', 'finished the job', 'ready']);
});
