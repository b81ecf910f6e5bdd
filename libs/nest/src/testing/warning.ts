import { Logger } from '@nestjs/common';

/** Logs a warning of the test bus as an error, because the logger of a testing module prints no other level. */
export function warnInTest(text: string): void {
  new Logger('Trunkline').error(`Warning: ${text}. See node_modules/trunkline/docs/testing.md`);
}
