import { Logger as NestLogger } from '@nestjs/common';
import type { LogFields, Logger } from '@trunkline/kernel';

/**
 * Returns a logger that writes through Nest's `Logger`. An error's `stack` field is passed as Nest's stack argument.
 */
export function nestLogger(context = 'Trunkline'): Logger {
  const logger = new NestLogger(context);
  return {
    debug: (message, fields) => logger.debug(line(message, fields)),
    info: (message, fields) => logger.log(line(message, fields)),
    warn: (message, fields) => logger.warn(line(message, fields)),
    error: (message, { stack, ...fields } = {}) => {
      if (stack === undefined) logger.error(line(message, fields));
      else logger.error(line(message, fields), String(stack));
    },
  };
}

function line(message: string, fields: LogFields = {}): string {
  const pairs = Object.entries(fields).map(([name, value]) => `${name}=${String(value)}`);
  return pairs.length === 0 ? message : `${message} (${pairs.join(', ')})`;
}
