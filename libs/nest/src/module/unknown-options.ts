import { type Names, unknownOptionWarnings } from '@trunkline/bus/engine';
import type { Logger } from '@trunkline/kernel';
import type { ModuleExtras, TrunklineModuleOptions } from './module-options.js';

const NAMES: Names<TrunklineModuleOptions & ModuleExtras> = {
  service: true,
  groupService: true,
  engine: true,
  clock: true,
  random: true,
  logger: true,
  interceptors: true,
  sendInterceptors: true,
  observer: true,
  retry: true,
  limits: true,
  claims: true,
  outbox: true,
  validateOnSend: true,
  record: true,
  connectInBackground: true,
  sharedTopicPrefix: true,
  channelNames: true,
  propagateHeaders: true,
  announcements: true,
  journal: true,
  flowIds: true,
  name: true,
  drainMs: true,
  traces: true,
  metrics: true,
  handlers: true,
  globalEnhancers: true,
  retryHttpExceptions: true,
  asyncApi: true,
  isGlobal: true,
};

/** The compiler does not reject a misspelt option in the result of `useFactory`. The bus checks `retry` itself. */
export function logUnknownOptions({ retry: _retry, ...options }: TrunklineModuleOptions, logger: Logger): void {
  for (const text of unknownOptionWarnings('TrunklineModule', options, { names: NAMES })) logger.warn(text);
}
