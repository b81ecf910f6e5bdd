// The example of a queue's backlog in docs/queues.md.
import type { Bus, Queue } from '@trunkline/bus';

export async function backlogExample(bus: Bus, SendEmail: Queue<string>) {
  const { jobs, oldestWaitingMs } = await bus.backlog(SendEmail);
  return { jobs, oldestWaitingMs };
}
