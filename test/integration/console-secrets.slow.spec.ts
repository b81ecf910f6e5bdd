import { expect, it } from '@jest/globals';
import { Bus, call, json } from '@trunkline/bus';
import { readHistory } from '@trunkline/bus/engine';
import { memory } from '@trunkline/engine-memory';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { until } from '@trunkline/test-support';
import { startTestConsole } from '../../libs/console/test/console-client.js';

it.each([
  [{}, {}, 0],
  [{}, { record: 'payloads' }, 1],
  [{ record: false }, {}, 0],
  [{}, { record: 'headers' }, 0],
  [{ record: 'payloads' }, { record: false }, 1],
] as const)(
  "the console's request to a call with %j on a bus with %j leaves %i copies",
  async (own, shared, copies) => {
    const engine = memory();
    const announcements = { intervalMs: 200 };
    const bus = new Bus({ service: 'auth', engine, clock: nodeClock, random: nodeRandom, announcements, ...shared });
    bus.respond(call('login', { request: json(), reply: json(), ...own }), () => 'token');
    await bus.start();
    const api = await startTestConsole({ bus, engine });
    try {
      await until('the call is announced', async () => (await api.get<unknown[]>('/messages/contracts')).length > 0);
      expect(await api.post('/messages/send', { contract: 'login', payload: '"secret"' })).toMatchObject({
        replies: [{}],
      });
      const stored = await Array.fromAsync(readHistory({ engine, clock: nodeClock }, 'login', {}));
      expect(stored.filter(({ value }) => value?.byteLength !== 0)).toHaveLength(copies);
    } finally {
      await api.close();
      await bus.close();
    }
  },
);
