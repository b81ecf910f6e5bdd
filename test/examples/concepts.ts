// The examples of docs/concepts.md.
import { Bus, json, nodeClock, nodeRandom, queue, stderrLogger } from 'trunkline/bus';
import { memory } from 'trunkline/memory';

export async function startWithoutNest(sendEmail: (to: string) => void) {
  const SendEmail = queue('email.send', json<{ to: string }>());
  const logger = stderrLogger();
  const bus = new Bus({ service: 'mail', engine: memory(), clock: nodeClock, random: nodeRandom, logger });
  bus.work(SendEmail, (job) => sendEmail(job.to), { concurrency: 20 });
  await bus.start();
  await bus.enqueue(SendEmail, { to: 'ada@example.com' });
  return async () => {
    await bus.drain(10_000); // graceful shutdown: waits up to 10 s for running handlers
  };
}
