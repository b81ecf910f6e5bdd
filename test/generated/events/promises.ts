// Each exported function is a check, which yields a sentence for each violation.
import type { Execution } from './execution.js';
import { DAY_MS, MINUTE_MS, SERVICES, type ServiceName } from './program.js';
import type { PublishedEvent } from './system.js';

/** No process crashes, so nothing excuses a second run. */
export function* noEventRepeats({ system }: Execution): Generator<string> {
  for (const service of SERVICES) {
    for (const { number, handledBy } of system.events) {
      const runs = handledBy.filter((each) => each === service).length;
      if (runs > 1) yield `${service} has handled event ${number} ${runs} times`;
    }
  }
}

/** An event that depends on `from` may wait for `'earliest'`, or be declined by `'latest'`. Every other one runs. */
export function* noEventIsLost(execution: Execution): Generator<string> {
  for (const service of SERVICES) {
    const { pending, mayDecline } = execution.services[service];
    for (const number of pending) {
      const event = execution.system.events[number]!;
      if (!dependsOnFrom(execution, service, event)) yield `${service} has not handled event ${number} by itself`;
      else if (!mayDecline && !event.handledBy.includes(service)) yield `${service} has lost event ${number}`;
    }
  }
}

export function* theSystemComesToRest({ unrest }: Execution): Generator<string> {
  yield* unrest;
}

/** Whether the handler came over a day after the kind's first event, and over 15 minutes after this one. */
function dependsOnFrom({ system, services }: Execution, service: ServiceName, { kind, atMs }: PublishedEvent): boolean {
  const handlerMs = services[service].handlerMs.get(kind)!;
  const first = system.events.find((each) => each.kind === kind)!;
  return handlerMs - first.atMs > DAY_MS && handlerMs - atMs > 15 * MINUTE_MS;
}
