import { type DeadLetter, HEADER, headerText } from '@trunkline/bus';
import { jobOptionsOf } from '@trunkline/bus/engine';
import { fromUtf8 } from '@trunkline/kernel';
import { typedName } from '../core/copied-text.js';
import { shownTextSearch } from '../payloads/shown-text.js';
import type { DeadLetterSelection, DeadLetterStatus } from './api-types.js';
import { errorGroupId } from './error-pattern.js';

/** A search looks at this much of a payload. */
const SEARCHED_BYTES = 65_536;

/** Whether the error, key, id, kind, tenant, set or payload contains `text`, ignoring case. */
function contains({ error, key, value, headers }: DeadLetter, text: string | undefined): boolean {
  if (text === undefined) return true;
  const isShownIn = shownTextSearch(text, true);
  const name = typedName(text); // Only JSON stores the quotes that were copied with a key or an id.
  const has = (field: string | undefined): boolean => field !== undefined && (field === name || isShownIn(field));
  const ids = [headerText(headers, HEADER.ceId), headerText(headers, HEADER.jobId)];
  const { kind, tenant, set } = jobOptionsOf(headers);
  if ([error.text, error.name, error.code, ...ids, kind, tenant, set].some(has)) return true;
  return [key, value].some((bytes) => bytes !== null && has(fromUtf8(bytes.subarray(0, SEARCHED_BYTES))));
}

export function matchesSearch(letter: DeadLetter, { q, tenant }: Pick<DeadLetterSelection, 'q' | 'tenant'>): boolean {
  return (tenant === undefined || jobOptionsOf(letter.headers).tenant === tenant) && contains(letter, q);
}

/** Tests everything but the offsets, which limit the read itself. */
export function isSelected(letter: DeadLetter, { newestAtMs, error, ...search }: DeadLetterSelection): boolean {
  return (
    letter.diedAtMs <= newestAtMs &&
    (error === undefined || errorGroupId(letter.error) === error) &&
    matchesSearch(letter, search)
  );
}

export function statusOf({ isRedriven, isDiscarded }: DeadLetter): DeadLetterStatus {
  if (isDiscarded === true) return 'discarded';
  return isRedriven ? 'redriven' : 'open';
}
