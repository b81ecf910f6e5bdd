import { fromUtf8 } from '@trunkline/kernel';
import { INTERNAL_ID_PREFIX } from './limits.js';

/* An internal job carries another job. A broker authorizes it and a worker sends it, so both read it with this code. */

export const SEAL_PREFIX = `${INTERNAL_ID_PREFIX}seal:`;

export const CARRIED_HEADER = {
  /** A JSON object, whose `channel` is the carried job's destination. */
  settings: 'tl-carried',
  key: 'tl-carried-key',
  /** Precedes the name of each of the carried job's headers. */
  prefix: 'tl-carried.',
} as const;

type Headers = ReadonlyMap<string, Uint8Array>;

/** Empty if the header is missing or is not JSON. */
export function carriedSettings(headers: Headers): { readonly channel?: unknown } {
  const settings = headers.get(CARRIED_HEADER.settings);
  try {
    return settings === undefined ? {} : (Object(JSON.parse(fromUtf8(settings))) as object);
  } catch {
    return {};
  }
}

/** The headers of the carried job, with their own names. */
export function carriedHeaders(headers: Headers): Map<string, Uint8Array> {
  const { prefix } = CARRIED_HEADER;
  const carried = new Map<string, Uint8Array>();
  for (const [name, value] of headers) if (name.startsWith(prefix)) carried.set(name.slice(prefix.length), value);
  return carried;
}
