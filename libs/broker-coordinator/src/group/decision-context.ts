import type { Now, Reply, Step } from '../state-machine.js';
import type { GroupConfig } from './group-config.js';
import type { GroupRecord } from './group-records.js';
import type { StoredGroups } from './stored-groups.js';

/**
 * The context of one decision: the state it may read, and the records and responses it produces.
 *
 * Responses are held until the records are committed, so the order of `record` and `respond` calls does not matter.
 */
export class DecisionContext implements Step<GroupRecord> {
  readonly records: GroupRecord[] = [];
  readonly replies: (() => void)[] = [];

  constructor(
    readonly config: GroupConfig,
    readonly stored: StoredGroups,
    readonly now: Now,
  ) {}

  record(record: GroupRecord): void {
    this.records.push(record);
  }

  respond<Result>(reply: Reply<Result>, response: Result): void {
    this.replies.push(() => reply(response));
  }
}
