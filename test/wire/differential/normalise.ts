import { ZERO_UUID } from '@trunkline/kernel';

/**
 * Fields that always differ between two brokers: identities, addresses, times and random values. Their presence is
 * still compared: a value that is empty, -1, the zero UUID or null on one broker must be the same on the other.
 */
const ALWAYS_DIFFERENT: ReadonlySet<string> = new Set(
  [
    'throttleTimeMs host port clusterId nodeId brokerId controllerId leaderId rack topicId producerId logDir size',
    'totalBytes usableBytes memberId leader logAppendTimeMs lastTimestamp sessionId clientHost message',
    'batchIndexErrorMessage acknowledgeErrorMessage documentation',
  ].flatMap((line) => line.split(' ')),
);

export interface NormaliseOptions {
  readonly differs?: readonly string[];
  readonly unordered?: readonly string[];
}

/** Replaces each field that may differ with a marker for whether it is present. */
export function normalised(value: unknown, { differs = [], unordered = [] }: NormaliseOptions): unknown {
  const ignored = new Set(differs);
  const walk = (name: string, at: unknown): unknown => {
    if (ignored.has(name)) return '(not compared)';
    if (ALWAYS_DIFFERENT.has(name)) return presence(at);
    if (typeof at === 'bigint') return Number(at);
    if (at instanceof Uint8Array) return Buffer.from(at).toString('hex');
    if (Array.isArray(at)) {
      const items = at.map((item) => walk(name, item));
      return unordered.includes(name) ? items.toSorted(byText) : items;
    }
    if (typeof at === 'object' && at !== null) {
      const failed = 'errorCode' in at && at.errorCode !== 0;
      const walkField = (key: string, field: unknown): unknown =>
        key === 'errorMessage' ? errorMessage(field, failed) : walk(key, field);
      return Object.fromEntries(Object.entries(at).map(([key, field]) => [key, walkField(key, field)]));
    }
    return at;
  };
  return walk('', value);
}

function presence(value: unknown): unknown {
  if (value === null || value === '' || value === -1 || value === -1n || value === ZERO_UUID) return value;
  if (Array.isArray(value)) return value.map(presence);
  return '(some)';
}

/**
 * On failure, our broker includes an error message more often than Kafka does. On success, null must not be confused
 * with "".
 */
function errorMessage(text: unknown, failed: boolean): unknown {
  return failed ? '(optional message)' : presence(text);
}

function byText(left: unknown, right: unknown): number {
  return JSON.stringify(left, withoutBigints) < JSON.stringify(right, withoutBigints) ? -1 : 1;
}

function withoutBigints(_key: string, value: unknown): unknown {
  return typeof value === 'bigint' ? Number(value) : value;
}
