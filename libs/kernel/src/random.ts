import type { Uuid } from './ids.js';

/** The port for randomness: the system's random source in production, a seeded one in the simulation. */
export interface Random {
  /** Returns an integer from 0 up to, but not including, `limit` (1 to 2^32). */
  below(limit: number): number;
  /** A random version 4 UUID in Kafka's text form (22 characters of URL-safe base64), never beginning with `-`. */
  uuid(): Uuid;
}
