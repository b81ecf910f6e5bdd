import type { OutgoingMessage } from '@trunkline/bus/engine';
import type { JobAdmission } from '@trunkline/jobs';
import type { RedisContext } from '../context.js';
import { isOutOfMemory } from '../errors.js';
import { type PartitionKeys, jobKeys } from '../keys.js';
import { APPEND_JOBS, APPEND_JOBS_TO_RESERVE } from './scripts.js';

const ADMISSIONS: Readonly<Record<string, JobAdmission>> = { a: 'added', t: 'taken', f: 'full', u: 'unknown' };

/** What the append of the job store needs to know about a message. */
export interface JobMessage {
  readonly onAdmission: OutgoingMessage['onAdmission'];
}

/** Appends batches to one partition of the job store. lua/lib/appending.lua describes the protocol. */
export class JobAppender {
  readonly #jobKeys: readonly string[];

  constructor(
    private readonly context: RedisContext,
    keys: PartitionKeys,
    private readonly sender: string,
    private readonly onFull: (bytes: number) => void,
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
    const needsOutcome = batch.some(({ onAdmission }) => onAdmission !== undefined);
    const allKeys = [...keys, ...this.#jobKeys];
    for (;;) {
      const args = [encoded, settings.jobTimeMs?.() ?? '', batch.length, this.sender, needsOutcome ? 1 : 0];
      const reply = await writes.run(APPEND_JOBS, allKeys, args).catch((reason: unknown) => {
        if (!isOutOfMemory(reason)) throw reason;
        this.onFull(encoded.length);
        return writes.run(APPEND_JOBS_TO_RESERVE, allKeys, args);
      });
      if (typeof reply !== 'string') continue;
      // A repeated batch lacks its first messages if they have expired since.
      return Array.from(reply.slice(-batch.length), (letter) => ADMISSIONS[letter]!);
    }
  }
}
