import type { HandlerLane } from '@trunkline/bus';
import type { Logger } from '@trunkline/kernel';
import type { FoundHandler } from './explorer.js';

/** Logs `Bound Billing.send: work email.send (group=email.send.workers)` once the handler is consuming. */
export function logWhenBound(logger: Logger, handler: FoundHandler, lane: HandlerLane): void {
  const log = (): void => {
    const { state, group } = lane.health();
    if (state === 'closed') return;
    if (group === undefined) logger.info(`Bound ${describe(handler)}`, { broadcast: true });
    else logger.info(`Bound ${describe(handler)}`, { group });
  };
  lane.ready().then(log, () => {}); // The bus reports a failed start.
}

export function logDisabled(logger: Logger, handler: FoundHandler): void {
  logger.info(`Disabled ${describe(handler)}`);
}

function describe({ where, metadata }: FoundHandler): string {
  const bus = metadata.bus === undefined ? '' : ` on bus "${metadata.bus}"`;
  if (metadata.verb === 'schedule') return `${where}: schedule ${metadata.name}, ${metadata.when.text}${bus}`;
  const { verb, contract } = metadata;
  return `${where}: ${verb} ${typeof contract === 'string' ? contract : contract.name}${bus}`;
}
