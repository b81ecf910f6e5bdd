import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { busInternals } from '@trunkline/bus/internal';
import { until } from '@trunkline/test-support';
import { EmbeddedFixture } from './embedded-fixture.js';

const CHANNEL = 'shop.report.schedule';

let fixture: EmbeddedFixture;
beforeEach(async () => {
  fixture = await EmbeddedFixture.start();
});
afterEach(() => fixture.close());

it('a log-based schedule commits a finished run without waiting for commitMs, so that a crash does not repeat it', async () => {
  const bus = fixture.bus('shop', { jobStore: false, commitMs: 60_000 });
  const dueMs = Date.now() + 2_000;
  const once = { text: 'once', next: (ms: number) => (ms < dueMs ? dueMs : undefined) };
  const handler = bus.schedule('report', once, () => {});
  await bus.start();
  await until('it has run', () => handler.health().handled === 1);
  const lag = () => busInternals(bus).connection.engine.capabilities.lag(CHANNEL, `${CHANNEL}.workers`);
  await until('its tick is committed', async () => (await lag()) === 0, 5_000);
  expect(handler.health().handled).toBe(1);
});
