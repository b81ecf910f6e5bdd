// A start-up check of the uses of Nest's internals that retries depend on. See docs/internals/foreign-internals.md.
import { Catch, type ExceptionFilter, type NestInterceptor, UseFilters, UseInterceptors } from '@nestjs/common';
import { RetryLater } from '@trunkline/bus';
import { of } from 'rxjs';
import { resultOf } from './fast-path.js';
import { InterceptedRun } from './intercepted-run.js';

/** A handler that only throws. No bus or server knows it. */
export interface Probe {
  readonly instance: object;
  readonly methodName: string;
  readonly method: () => never;
}

/** Runs a probe through the same code as a real handler, but without the application's global enhancers. */
export type RunProbe = (probe: Probe) => unknown;

/** Describes how Nest mishandles the errors of a handler, or resolves with undefined if it does not. It never rejects. */
export async function outcomeProblem(run: RunProbe): Promise<string | undefined> {
  const outcome = new RetryLater(1);
  let isFollowed = false;
  let isCaught = false;
  const interceptor: NestInterceptor = {
    intercept: (context, next) => {
      isFollowed = InterceptedRun.of(context) !== undefined;
      return next.handle();
    },
  };
  @Catch(RetryLater)
  class OutcomeFilter implements ExceptionFilter {
    // This is a property, because tracing libraries wrap the methods of filters.
    readonly catch = (): void => void (isCaught = true);
  }
  // Left to itself, Nest would choose the last filter, which swallows every error.
  const filters = UseFilters(new OutcomeFilter(), { catch: () => of('handled') });
  if (!(await isRethrown(run, outcome, [filters, UseInterceptors(interceptor)])))
    return 'RetryLater and Reject may not reach the bus';
  if (!(await isRethrown(run, new Error("Trunkline's start-up check threw this error on purpose"), [])))
    return "a handler's own error may not reach the bus";
  if (!isFollowed) return 'a retry may overlap a run that an interceptor has stopped waiting for';
  return isCaught ? undefined : 'exception filters for RetryLater and Reject are not called';
}

export function outcomeWarning(packageName: string, problem: string): string {
  return (
    `Retries may not work as documented with the installed ${packageName}: ${problem}. ` +
    `Check that only one copy of ${packageName} is installed, and upgrade Trunkline or use an earlier version of Nest`
  );
}

async function isRethrown(run: RunProbe, error: Error, decorators: readonly ClassDecorator[]): Promise<boolean> {
  class TrunklineProbe {
    trunklineProbe(this: void): never {
      throw error;
    }
  }
  try {
    for (const decorate of decorators) decorate(TrunklineProbe);
    const instance = new TrunklineProbe();
    await resultOf(await run({ instance, methodName: 'trunklineProbe', method: instance.trunklineProbe }));
    return false;
  } catch (reason) {
    return reason === error;
  }
}
