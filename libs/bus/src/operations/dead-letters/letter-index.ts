import type { Delivery } from '../../core/engine.js';
import { nameInHeaders } from '../../core/jobs/job-names.js';
import { type ClaimTicket, completeTicketOf } from '../../core/messages/claims.js';
import { HEADER } from '../../core/messages/headers.js';
import { headerText } from '../../core/messages/message.js';
import { identityOf, jobIdOf, originOf } from './dead-letter-records.js';
import type { DeadLetter } from './dead-letter.js';
import { keyText } from '../../core/messages/key-text.js';

/** A dead letter without its content. */
export interface IndexedLetter {
  readonly offset: number;
  readonly timestampMs: number;
  readonly identity: string;
  readonly jobId: string;
  /** Binary keys may collide. */
  readonly key: string | undefined;
  readonly messageId: string | undefined;
  /** Only on the log-based store. */
  readonly enqueueId: string | undefined;
  /** The position of its message. */
  readonly origin: string;
  readonly isTruncated: boolean;
  readonly tenant: string | undefined;
  readonly ticket: ClaimTicket | undefined;
}

export function indexed(record: Pick<Delivery, 'offset' | 'timestampMs' | 'key' | 'headers'>): IndexedLetter {
  const { offset, timestampMs, key, headers } = record;
  return {
    offset,
    timestampMs,
    identity: identityOf(record),
    jobId: jobIdOf(headers),
    key: key === null ? undefined : keyText(key),
    messageId: headerText(headers, HEADER.ceId) || undefined,
    enqueueId: headerText(headers, HEADER.jobRun),
    origin: originOf(headers),
    isTruncated: headers.has(HEADER.truncatedFrom),
    tenant: nameInHeaders(headers, 'tenant'),
    ticket: completeTicketOf(headers),
  };
}

export function indexedLetter(letter: DeadLetter): IndexedLetter {
  return indexed({ ...letter, timestampMs: letter.diedAtMs });
}

/** Finds the dead letters of a tenant, a job id or a message. Each result is a copy, with those of one id oldest first. */
export class LetterIndex {
  readonly #byJobId = new Map<string, IndexedLetter[]>();

  add(record: Delivery): void {
    const letter = indexed(record);
    this.#byJobId.getOrInsert(letter.jobId, []).push(letter);
  }

  ofTenant(tenant: string): IndexedLetter[] {
    return [...this.#byJobId.values()].flat().filter((letter) => letter.tenant === tenant);
  }

  withJobId(id: string): IndexedLetter[] {
    return [...(this.#byJobId.get(id) ?? [])];
  }

  /** Includes `letter` itself. */
  ofSameMessage(letter: IndexedLetter): IndexedLetter[] {
    const found = this.#byJobId.get(letter.jobId)?.filter(({ identity }) => identity === letter.identity) ?? [];
    return found.some(({ offset }) => offset === letter.offset) ? found : [letter, ...found];
  }
}
