import type { OutgoingMessage } from '@trunkline/bus/engine';
import { JOB_HEADER, type JobAdmission } from '@trunkline/jobs';
import type { RedisContext } from '../context.js';
import { type PartitionKeys, jobKeys } from '../keys.js';
import { APPEND_JOBS, INTERNAL_FIRST_BYTE } from './scripts.js';

const AFTER_FIRST_BYTE = 'after'.charCodeAt(0);
const ADMISSIONS: Readonly<Record<string, JobAdmission>> = { a: 'added', t: 'taken', f: 'full', u: 'unknown' };

/** What the append of the job store needs to know about a message. */
export interface JobMessage {
  readonly usesFeature: boolean;
  readonly onAdmission: OutgoingMessage['onAdmission'];
}

/** Whether a record may have an option that the lean append does not read. */
export function usesFeature(headers: OutgoingMessage['headers']): boolean {
  return (
    headers.has(JOB_HEADER.tenant) ||
    headers.has(JOB_HEADER.set) ||
    headers.has(JOB_HEADER.maxWaiting) ||
    headers.has(JOB_HEADER.history) ||
    headers.get(JOB_HEADER.ifExists)?.[0] === AFTER_FIRST_BYTE ||
    headers.get(JOB_HEADER.id)?.[0] === INTERNAL_FIRST_BYTE
  );
}

/** Appends batches to one partition of the job store. lua/scripts/append.lua describes the protocol. */
export class JobAppender {
  readonly #jobKeys: readonly string[];
  #hasFeatures = false;

  constructor(
    private readonly context: RedisContext,
    keys: PartitionKeys,
    private readonly sender: string,
  ) {
    this.#jobKeys = jobKeys(keys).all;
  }

  /** Resolves with the admission of each message, or with none if all were added. */
  async append(
    keys: readonly string[],
    encoded: Buffer,
    batch: readonly JobMessage[],
  ): Promise<readonly JobAdmission[]> {
    const { writes, settings } = this.context;
    const needsFull = this.#hasFeatures || batch.some((message) => message.usesFeature);
    const needsOutcome = batch.some(({ onAdmission }) => onAdmission !== undefined);
    for (let variant = (needsFull ? undefined : APPEND_JOBS.lean) ?? APPEND_JOBS.full; ; variant = APPEND_JOBS.full) {
      const args = [encoded, settings.jobTimeMs?.() ?? '', batch.length, this.sender, needsOutcome ? 1 : 0];
      const reply = await writes.run(variant(), [...keys, ...this.#jobKeys], args);
      if (typeof reply !== 'string') continue;
      this.#hasFeatures = reply.startsWith('+');
      // A repeated batch lacks its first messages if they have expired since.
      return Array.from(reply.slice(1).slice(-batch.length), (letter) => ADMISSIONS[letter]!);
    }
  }
}
