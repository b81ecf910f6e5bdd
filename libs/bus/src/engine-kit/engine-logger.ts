import type { Logger } from '@trunkline/kernel';

/**
 * Wraps an application's logger for an engine, dropping debug lines. Engines log every connection attempt at that
 * level, and Nest prints it by default.
 */
export function engineLogger(logger: Logger): Logger {
  return {
    debug: () => {},
    info: (message, fields) => logger.info(message, fields),
    warn: (message, fields) => logger.warn(message, fields),
    error: (message, fields) => logger.error(message, fields),
  };
}
