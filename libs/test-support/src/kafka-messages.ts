import { join } from 'node:path';
import { whyFileMissing } from './skip.js';

export interface OptionalInput {
  readonly path: string;
  /** The reason to skip the tests that read it, or undefined if it exists. */
  readonly whyMissing: string | undefined;
}

/** A file or folder among Kafka's message definitions and test vectors, which test/README.md describes. */
export function kafkaMessages(name: string): OptionalInput {
  const folder = process.env['TRUNKLINE_KAFKA_MESSAGES'];
  if (!folder) return { path: name, whyMissing: 'TRUNKLINE_KAFKA_MESSAGES is not set' };
  const path = join(folder, name);
  return { path, whyMissing: whyFileMissing(path) };
}
