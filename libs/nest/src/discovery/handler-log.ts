import type { Bus, RegisteredHandler } from '@trunkline/bus';
import { busInternals } from '@trunkline/bus/internal';
import type { Logger } from '@trunkline/kernel';
import { handlerName, hasSeveralTopics } from '../decorators/handler-target.js';
import type { DiscoveredHandler } from './explorer.js';

/** Logs `Bound Billing.send: work email.send (group=email.send.workers)` once the handler is consuming. */
export function logWhenBound(logger: Logger, handler: DiscoveredHandler, registered: RegisteredHandler): void {
  const log = (): void => {
    const { state, group } = registered.health();
    if (state === 'closed') return;
    const { metadata } = handler;
    if (metadata.kind === 'subscribe' && hasSeveralTopics(metadata.contract)) logger.info(`Bound ${describe(handler)}`);
    else if (group === undefined) logger.info(`Bound ${describe(handler)}`, { broadcast: true });
    else logger.info(`Bound ${describe(handler)}`, { group });
  };
  registered.ready().then(log, () => {}); // The bus reports a failed start.
}

export function logDisabled(logger: Logger, handler: DiscoveredHandler): void {
  logger.info(`Disabled ${describe(handler)}`);
}

function describe({ label: where, metadata }: DiscoveredHandler): string {
  const bus = metadata.bus === undefined ? '' : ` on bus "${metadata.bus}"`;
  if (metadata.kind === 'schedule') return `${where}: schedule ${metadata.name}, ${metadata.when.text}${bus}`;
  const { kind: verb, contract } = metadata;
  return `${where}: ${verb} ${handlerName(contract)}${bus}`;
}

/**
 * For a bus with `handlers: false`: warns once of the handlers that are registered in code, now or later. A broadcast
 * subscriber or a table takes no work from other instances.
 */
export function warnOfHandlersInCode(bus: Bus): void {
  const check = (): void => {
    const names = bus.health().lanes.flatMap(({ name, group }) => (group === undefined ? [] : name));
    if (names.length === 0) return;
    busInternals(bus).handlerControl.onGroupHandler = undefined;
    bus.logger.warn(
      `handlers: false turns off only decorated methods, so this process runs ${names.join(', ')}. ` +
        'Register such a handler only where it should run, or use a decorator with settings in the handlers option',
    );
  };
  busInternals(bus).handlerControl.onGroupHandler = check;
  check();
}
