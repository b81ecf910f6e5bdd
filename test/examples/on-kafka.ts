import { Bus, json, nodeClock, nodeRandom, queue } from 'trunkline/bus';
import { kafka } from 'trunkline/kafka';

export async function main(): Promise<void> {
  const SendEmail = queue('email.send', json<{ to: string }>());
  const engine = kafka({ brokers: ['localhost:9092'] });
  const bus = new Bus({ service: 'billing', engine, clock: nodeClock, random: nodeRandom });
  bus.work(SendEmail, async (job) => console.log('to', job.to), { concurrency: 20 });
  await bus.start();
  await bus.enqueue(SendEmail, { to: 'ada@example.com' }, { key: 'ada' });
  process.once('SIGTERM', () => void bus.drain(10_000));
}
