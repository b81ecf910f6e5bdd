import { once } from 'node:events';
import { describe, expect, it } from '@jest/globals';
import { call, json } from '@trunkline/bus';
import { RecordingLogger } from '../../fakes/recording-logger.js';
import { until } from '../../until.js';
import { type Kit, WAIT_MS } from '../kit.js';

export function describeOverloadedResponders(kit: Kit): void {
  describe('an overloaded responder', () => {
    it("suggests a concurrency when its callers' timeouts abort its runs", async () => {
      const contract = call(kit.name('orders'), { request: json<boolean>(), reply: json<null>(), ...kit.callOptions });
      const logger = new RecordingLogger();
      const [orders, gateway] = [kit.bus('orders', { logger }), kit.bus('gateway')];
      const handler = orders.respond(contract, async (hangs, { signal }) => {
        if (hangs && !signal.aborted) await once(signal, 'abort');
        return null;
      });
      await Promise.all([orders.start(), gateway.start()]);
      const succeed = (): Promise<null> => gateway.request(contract, false, { timeoutMs: WAIT_MS });
      await succeed();
      const timeOut = (): Promise<unknown> => gateway.request(contract, true, { timeoutMs: 2_000 }).catch(() => {});
      await until(
        'health has a notice',
        async () => {
          if (handler.health().notice === undefined) await Promise.all(Array.from({ length: 64 }, timeOut));
          return handler.health().inFlight === 0 && handler.health().notice?.includes('`concurrency`') === true;
        },
        WAIT_MS,
      );
      expect(logger.messages('warn').filter((text) => text.includes('given up'))).toEqual([
        expect.stringMatching(`^${contract.name}: runs end after .* to about \\d+\\.$`),
      ]);
      await succeed();
      await until('the notice has ended', () => handler.health().notice === undefined, WAIT_MS);
    });
  });
}
