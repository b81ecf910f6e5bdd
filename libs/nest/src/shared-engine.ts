import { type Engine, TrunklineError, engineLogger } from '@trunkline/bus';
import { isolated } from './async-context.js';
import { nestLogger } from './nest-logger.js';

/** How many have started an engine and not closed it. */
const users = new WeakMap<Engine, number>();
/** Engines that their last user has closed. */
const closed = new WeakSet<Engine>();

/**
 * The same engine for one of several users in a process: a bus, a `TrunklineServer`, clients. The first `start` connects
 * it, the last `close` closes it. Each user takes one of these for itself, and closes its own subscriptions before.
 *
 * The engine logs through the logger of the user that starts it, or through Nest's if that user passes none. Each
 * delivery gets a clean async context.
 */
export function sharedEngine(engine: Engine): Engine {
  let isMine = false;
  const count = (by: 1 | -1): number => {
    isMine = by === 1;
    const now = (users.get(engine) ?? 0) + by;
    users.set(engine, now);
    return now;
  };
  const own: Pick<Engine, 'start' | 'close' | 'subscribe'> = {
    start: async (options = { logger: engineLogger(nestLogger()) }) => {
      const wasClosed = closed.has(engine);
      if (!isMine) count(1);
      try {
        await engine.start(options);
      } catch (reason) {
        // A user that retries still counts, or another one could close the engine between two attempts.
        if (isMine && options.willRetry !== true) count(-1);
        throw reason instanceof TrunklineError && reason.code === 'CLOSED' && wasClosed
          ? alreadyClosed(engine, reason)
          : reason;
      }
    },
    close: async () => {
      const left = isMine ? count(-1) : (users.get(engine) ?? 0);
      if (left > 0) return;
      closed.add(engine);
      await engine.close();
    },
    subscribe: (options, deliver) => engine.subscribe(options, isolated(deliver)),
  };
  return new Proxy(engine, {
    get(target, name) {
      if (name === 'start' || name === 'close' || name === 'subscribe') return own[name];
      const value: unknown = Reflect.get(target, name, target);
      return typeof value === 'function' ? (value.bind(target) as unknown) : value;
    },
  });
}

function alreadyClosed({ name }: Engine, cause: Error): TrunklineError {
  const remedy =
    'create one for each application, in the factory of TrunklineModule.forRootAsync, or use createTestBus()';
  return new TrunklineError('CLOSED', `the ${name} engine was closed with an earlier application; ${remedy}`, {
    cause,
  });
}
