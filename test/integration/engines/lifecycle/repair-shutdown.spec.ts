import { expect, it } from '@jest/globals';
import { Reject, json, queue } from '@trunkline/bus';
import { until } from '@trunkline/test-support';
import { describeOnEachHost } from '../job-store-hosts.js';

const WAIT_MS = 30_000;
const COUNT = 150;

describeOnEachHost((start) => {
  it(
    'finishes the current batch of a redrive at a shutdown, so that the next one repeats nothing',
    async () => {
      const Payouts = queue('payouts', json<number>());
      const [{ bus }, operator] = await Promise.all([start(), start()]);
      const all = Array.from({ length: COUNT }, (_, index) => index);
      const paid: number[] = [];
      let isBroken = true;
      const worker = bus.work(Payouts, (payout) => {
        if (isBroken) throw new Reject('the bank is down');
        paid.push(payout);
      });
      await Promise.all(all.map((payout) => bus.enqueue(Payouts, payout)));
      await until('all have failed', () => worker.health().deadLettered === COUNT, WAIT_MS);
      isBroken = false;

      // The shutdown starts when the first batch has been sent, and its markers have not.
      const publish = operator.engine.publish.bind(operator.engine);
      operator.engine.publish = async (messages) => {
        if (messages.length > 1 && messages[0]!.channel === 'payouts.workers.redriven')
          await Promise.race([operator.bus.drain(WAIT_MS), new Promise((resolve) => setTimeout(resolve, 200))]);
        await publish(messages);
      };
      await expect(operator.bus.deadLetters('payouts.workers').redrive()).rejects.toMatchObject({ code: 'CLOSED' });

      expect(await bus.deadLetters('payouts.workers').redrive({ dryRun: true })).toMatchObject({ matched: 50 });
      expect(await bus.deadLetters('payouts.workers').redrive()).toMatchObject({ redriven: 50 });
      await until('all are paid', () => paid.length >= COUNT, WAIT_MS);
      expect(paid.toSorted((left, right) => left - right)).toEqual(all);
    },
    3 * WAIT_MS,
  );
});
