import { isRequest } from '../../core/contracts/mixed-channels.js';
import type { EngineRole, OutgoingMessage } from '../../core/engine.js';
import { PublishFailed } from '../../core/errors/engine-errors.js';
import { TrunklineError } from '../../core/errors/error.js';
import type { Engines } from './channel-lookup.js';
import type { ChannelRoles } from './channel-roles.js';

type Route = EngineRole | Promise<EngineRole>;
type OnStored = ((index: number) => void) | undefined;

/** `BusEngine.publish` over both engines. Each part of the batch succeeds or fails alone. */
export function splitPublish(
  engines: Engines,
  roles: ChannelRoles,
  messages: readonly OutgoingMessage[],
  onStored: OnStored,
): Promise<void> {
  const routes = messages.map((message): Route => {
    return roles.isMixed(message.channel) && isRequest(message) ? 'rest' : roles.route(message.channel);
  });
  const send = (route: Route, part: readonly OutgoingMessage[], report: OnStored): Promise<void> =>
    typeof route === 'string'
      ? engines[route].publish(part, report)
      : route.then((role) => engines[role].publish(part, report));
  const [first = 'topics'] = routes;
  if (routes.every((route) => route === first)) return send(first, messages, onStored);

  const failed = new Map<number, TrunklineError>();
  const sending = [...new Set(routes)].map(async (route) => {
    const indexes = [...routes.keys()].filter((index) => routes[index] === route);
    const unreported = new Set(indexes);
    const stored = (index: number): void => {
      if (unreported.delete(index)) onStored?.(index);
    };
    try {
      const part = indexes.map((index) => messages[index]!);
      await send(route, part, (at) => stored(indexes[at]!));
    } catch (reason) {
      const partError = TrunklineError.from(reason, 'ENGINE_UNAVAILABLE');
      for (const [at, index] of indexes.entries()) {
        const error = reason instanceof PublishFailed ? reason.failed.get(at) : partError;
        if (error !== undefined && unreported.delete(index)) failed.set(index, error);
      }
    }
    for (const index of unreported) stored(index);
  });
  return Promise.all(sending).then(() => (failed.size > 0 ? Promise.reject(new PublishFailed(failed)) : undefined));
}
