import { Logger } from '@nestjs/common';
import { misuse } from './errors.js';
import type { FoundHandler, HostModule } from './explorer.js';

/** The metadata keys of `@UseGuards`, `@UseInterceptors`, `@UsePipes` and `@UseFilters`, and the method that Nest calls. */
const KINDS = [
  { kind: 'guard', key: '__guards__', method: 'canActivate' },
  { kind: 'interceptor', key: '__interceptors__', method: 'intercept' },
  { kind: 'pipe', key: '__pipes__', method: 'transform' },
  { kind: 'filter', key: '__exceptionFilters__', method: 'catch' },
] as const;

/**
 * Nest does not instantiate the enhancer classes of `useFactory` and `useValue` providers (nor of `useClass` providers in
 * early Nest 11), and then skips them silently. Throws `MISUSE` for such a guard, and logs a warning for the other kinds.
 */
export function checkDeclaredEnhancers({ wrapper, methodName }: FoundHandler, host: HostModule): void {
  const instance: object = wrapper.instance;
  const targets: readonly object[] = [instance.constructor, Reflect.get(instance, methodName)];
  for (const { kind, key, method } of KINDS) {
    const declared = targets.flatMap((target): unknown[] => Reflect.getMetadata(key, target) ?? []);
    for (const enhancer of declared) {
      // A class with a static method needs no instance.
      if (typeof enhancer !== 'function' || method in enhancer || host.injectables.has(enhancer)) continue;
      const { name } = instance.constructor;
      const text =
        `the ${kind} ${enhancer.name} cannot run, because Nest does not instantiate it for a custom provider; ` +
        `list ${name} directly in "providers", or pass an instance of ${enhancer.name} to the decorator`;
      if (kind === 'guard') throw misuse(text);
      new Logger('Trunkline').warn(`${text} (at ${name}.${methodName})`);
    }
  }
}
