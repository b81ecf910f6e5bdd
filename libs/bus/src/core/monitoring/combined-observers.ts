import type { Logger } from '@trunkline/kernel';
import { isPromise } from '../contracts/codec.js';
import { errorSummary } from '../errors/error-text.js';
import { wrongType } from '../options/input-types.js';
import type { BusObserver } from './observer.js';

type Notification = Exclude<keyof BusObserver, 'batch'>;

/**
 * Returns one observer that calls all of these in order. A notification that fails cannot affect its message: its first
 * error is logged, and nothing else happens.
 */
export function combineObservers(observers: readonly Partial<BusObserver>[], logger: Logger): BusObserver {
  for (const each of observers)
    if (typeof each !== 'object' || each === null) throw wrongType('observer', 'an object', each);
  const notify = (name: Notification): ((...args: unknown[]) => void) => notifier(observers, name, logger);
  const seesRuns = observers.some((each) => 'started' in each || 'completed' in each || 'failed' in each);
  return {
    ...(seesRuns && { started: notify('started'), completed: notify('completed'), failed: notify('failed') }),
    batch: (by, messages, run) =>
      observers.reduceRight<typeof run>(
        (inner, each) => () => (each.batch === undefined ? inner() : each.batch(by, messages, inner)),
        run,
      )(),
    retried: notify('retried'),
    repeated: notify('repeated'),
    deadLettered: notify('deadLettered'),
    lateReply: notify('lateReply'),
  };
}

function notifier(
  observers: readonly Partial<BusObserver>[],
  name: Notification,
  logger: Logger,
): (...args: unknown[]) => void {
  let isLogged = false;
  const report = (reason: unknown): void => {
    if (!isLogged) logger.error(`observer.${name} failed: ${errorSummary(reason)}; its further errors are not logged`);
    isLogged = true;
  };
  return (...args) => {
    for (const observer of observers) {
      try {
        const returned: unknown = observer[name] && Reflect.apply(observer[name], observer, args);
        if (isPromise(returned)) void returned.then(undefined, report);
      } catch (reason) {
        report(reason);
      }
    }
  };
}
