/** The maximum length of a topic name. */
export const TOPIC_NAME_LENGTH_MAX = 249;

/** The broker's internal topics. */
export const INTERNAL_TOPICS: ReadonlySet<string> = new Set([
  '__consumer_offsets',
  '__transaction_state',
  '__share_group_state',
  '__trunkline_permits',
]);

/** Kafka's name for the metadata log. No topic may use it. */
export const METADATA_TOPIC = '__cluster_metadata';

/** Returns why a topic name is invalid, or undefined if it is valid. */
export function topicNameFault(name: string): string | undefined {
  if (name === '') return 'The topic name is empty; name it with letters, digits, dots, underscores and hyphens';
  if (name === '.' || name === '..') return `The topic name may not be "${name}"`;
  if (name.length > TOPIC_NAME_LENGTH_MAX) {
    return `The topic name has ${name.length} characters; at most ${TOPIC_NAME_LENGTH_MAX} are allowed`;
  }
  if (/^[a-zA-Z0-9._-]+$/.test(name)) return undefined;
  return 'The topic name may contain only the characters a-z, A-Z, 0-9, dot, underscore and hyphen';
}

/** Equal for all names that may collide: in metrics, or as directories on a case-insensitive file system. */
export function similarityKey(name: string): string {
  return collisionKey(name).toLowerCase();
}

/** Why two different topic names cannot both exist; undefined if they can. */
export function collisionBetween(name: string, other: string, ignoresCase: boolean): string | undefined {
  if (name === other) return undefined;
  if (collisionKey(name) === collisionKey(other)) return 'they differ only in . and _';
  if (!ignoresCase || name.toLowerCase() !== other.toLowerCase()) return undefined;
  return "they differ only in case, which the broker's file system ignores";
}

/** Names that differ only in `.` and `_` give metrics the same name, so only one of them may exist. */
export function collisionKey(name: string): string {
  return name.replaceAll('.', '_');
}
