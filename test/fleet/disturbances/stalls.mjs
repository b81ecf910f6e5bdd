import { setTimeout as sleep } from 'node:timers/promises';
import { waitForNone } from '../wait.mjs';

/** Sends each service an item whose handler blocks the event loop. */
export async function block({ load, blocking, history }, { durationMs }) {
  const ids = blocking.map((workload) => load.send(workload, { habit: 'blocks', durationMs }));
  await waitForNone('the blocking handlers to return', () => history.without('end', ids));
}

/** Stops an instance of each service, as a debugger or a suspended virtual machine does. */
export function pause({ fleet }, { durationMs, instance }) {
  return fleet.forEachService(async (_, instances) => {
    instances[instance].signal('SIGSTOP');
    await sleep(durationMs);
    instances[instance].signal('SIGCONT');
  });
}
