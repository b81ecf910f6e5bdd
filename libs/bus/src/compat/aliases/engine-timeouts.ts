import { DEFAULT_LEASE_MS } from '@trunkline/jobs';
import type { Logger } from '@trunkline/kernel';

/** Only the earlier name of an engine's `graceMs`, which is `option`, can shorten the default lease of handlers. */
export function warnAboutShortLeases(logger: Logger, option: string, defaultLeaseMs = DEFAULT_LEASE_MS): void {
  if (defaultLeaseMs >= DEFAULT_LEASE_MS) return;
  logger.warn(
    `the engine's ${option} also lowers the default leaseMs of handlers from ${DEFAULT_LEASE_MS} to ${defaultLeaseMs}, ` +
      `so a handler that blocks for longer runs twice; this is deprecated: rename the option to graceMs`,
  );
}
