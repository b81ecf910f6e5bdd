import type { ConsoleContext } from '../core/context.js';
import type { Route } from '../core/route.js';
import type { ServiceDirectory } from '../services/directory.js';
import type { Subject } from './day-history.js';

/** The last day of all queues, of one queue and of one call. */
export function historyRoutes({ clock }: ConsoleContext, directory: ServiceDirectory): Route[] {
  const query = (path: string, kind?: Subject['kind']): Route => ({
    kind: 'query',
    path,
    async handle({ params: { name = '' } }) {
      await directory.ready();
      return directory.day.read(kind && { kind, name }, clock.nowMs());
    },
  });
  return [query('/history'), query('/queues/:name/history', 'queue'), query('/call/:name/history', 'call')];
}
