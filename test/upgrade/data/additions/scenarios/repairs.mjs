// The locks and markers of failed jobs that were retried, removed, or redriven and failed again.
import { Reject, queue, text } from '@trunkline/bus';
import { waitFor } from '../../../wait.mjs';

const Payouts = queue('payouts', text(), { tracked: true });
const lettersOf = (bus) => Array.fromAsync(bus.deadLetters('payouts.workers').list());

export async function write(store) {
  const { bus } = await store.startBus('bank');
  const fixed = new Set();
  bus.work(Payouts, (id) => {
    if (!fixed.has(id)) throw new Reject('the bank is down');
  });
  const finished = (id) =>
    bus
      .job(Payouts, id)
      .result()
      .catch(() => {});
  for (const id of ['retried', 'removed', 'redriven']) {
    await bus.enqueue(Payouts, id, { id });
    await finished(id);
  }
  fixed.add('retried');
  await bus.job(Payouts, 'retried').retry();
  await bus.job(Payouts, 'removed').remove();
  await bus.deadLetters('payouts.workers').redrive();
  await Promise.all(['retried', 'redriven'].map(finished));
}

export async function read(store) {
  const { bus } = await store.startBus('bank');
  const letters = (await lettersOf(bus)).map(({ isRedriven, isDiscarded, redrives }) =>
    isDiscarded ? 'discarded' : isRedriven ? 'redriven' : `open after ${redrives}`,
  );
  const paid = [];
  bus.work(Payouts, (id) => void paid.push(id));
  const { redriven } = await bus.deadLetters('payouts.workers').redrive();
  await waitFor('the redriven jobs', () => paid.length === redriven);
  return { letters, paid };
}

export const expected = () => ({ letters: ['redriven', 'discarded', 'redriven', 'open after 1'], paid: ['redriven'] });
