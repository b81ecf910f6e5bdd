import { createHash } from 'node:crypto';

/** A valid Kafka topic name. */
const TOPIC_NAME = /^(?!\.{1,2}$)[a-zA-Z0-9._-]{1,200}$/;
const SLUG_LENGTH_MAX = 100;
const HASH_LENGTH = 8;

/**
 * Returns the topic of a pattern's route. A route that is a valid topic name is used unchanged, as in Nest's Kafka
 * transport. That transport also passes other routes (`{"cmd":"sum"}`) to the broker, which rejects them. Here they
 * become a readable slug followed by a hash that keeps them distinct, such as `cmd-sum-c5a3c4c8`.
 */
export function topicOf(route: string): string {
  if (TOPIC_NAME.test(route)) return route;
  const hash = createHash('sha256').update(route).digest('hex').slice(0, HASH_LENGTH);
  return `${slugOf(route) || 'pattern'}-${hash}`;
}

/** The source of a regular expression for the hashed topics of the routes that start with `prefix`. */
export function hashedTopicsOf(prefix: string): string {
  return `${slugOf(prefix).replaceAll('.', '\\.')}.*-[0-9a-f]{${HASH_LENGTH}}`;
}

function slugOf(route: string): string {
  return route
    .replace(/[^a-zA-Z0-9._]+/g, '-')
    .replace(/^-+|-+$/g, '')
    .slice(0, SLUG_LENGTH_MAX);
}
