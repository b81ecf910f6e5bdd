import type { Logger } from '@trunkline/kernel';
import { isPromise } from '../contracts/codec.js';
import { errorSummary } from '../errors/error-text.js';
import { wrongType } from '../options/input-types.js';
import type { BusObserver } from './observer.js';

type Notification = Exclude<keyof BusObserver, 'batch' | 'runInContext'>;
type RunInContext = NonNullable<BusObserver['runInContext']>;

/**
 * Returns one observer that calls all of these in order. A notification that fails cannot affect its message: its first
 * error is logged, and nothing else happens.
 */
export function combineObservers(observers: readonly Partial<BusObserver>[], logger: Logger): BusObserver {
  for (const each of observers)
    if (typeof each !== 'object' || each === null) throw wrongType('observer', 'an object', each);
  const notify = (name: Notification): ((...args: unknown[]) => void) => notifier(observers, name, logger);
  const seesRuns = observers.some((each) => 'started' in each || 'completed' in each || 'failed' in each);
  const contexts = observers.filter((each) => each.runInContext !== undefined).map((each) => contextOf(each, logger));
  return {
    ...(contexts.length > 0 && { runInContext: contexts.reduce(nested) }),
    messageFailed: notify('messageFailed'),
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

function nested(outer: RunInContext, inner: RunInContext): RunInContext {
  return (by, message, run) => outer(by, message, () => inner(by, message, run));
}

/** Calls `run` once and synchronously, whatever the observer does. A message could otherwise be lost or overtaken. */
function contextOf(observer: Partial<BusObserver>, logger: Logger): RunInContext {
  const report = firstErrorLog('runInContext', logger);
  return (by, message, run) => {
    let hasRun = false;
    const runOnce = (): void => {
      if (hasRun) return;
      hasRun = true;
      run();
    };
    try {
      const returned: unknown = observer.runInContext?.(by, message, runOnce);
      if (isPromise(returned)) void returned.then(undefined, report);
      if (!hasRun) report(new Error('it returned before it called run, so the message ran outside its context'));
    } catch (reason) {
      report(reason);
    }
    runOnce();
  };
}

function firstErrorLog(name: keyof BusObserver, logger: Logger): (reason: unknown) => void {
  let isLogged = false;
  return (reason) => {
    if (!isLogged) logger.error(`observer.${name} failed: ${errorSummary(reason)}; its further errors are not logged`);
    isLogged = true;
  };
}

function notifier(
  observers: readonly Partial<BusObserver>[],
  name: Notification,
  logger: Logger,
): (...args: unknown[]) => void {
  const report = firstErrorLog(name, logger);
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
