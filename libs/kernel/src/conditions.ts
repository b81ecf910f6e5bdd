/** The texts of the conditions that hold. Undefined stands for a condition that does not. */
export type ConditionTexts = string | undefined | readonly (string | undefined)[];

const LISTED_MAX = 10;

/**
 * How long the errors with which brokers redirect a client to a new leader or coordinator must last to count as a
 * failure. Every graceful restart of a broker causes them for some seconds.
 */
export const LEADER_CHANGE_MS = 10_000;

/** Joins conditions into one text for health, in their order and without repeats. Undefined if none holds. */
export function joinConditions(...texts: readonly ConditionTexts[]): string | undefined {
  const distinct = [...new Set(texts.flat())].filter(Boolean);
  const rest = distinct.splice(LISTED_MAX);
  return [...distinct, ...(rest.length > 0 ? [`and ${rest.length} more`] : [])].join('; ') || undefined;
}

/** Adds conditions to those that a status already has. A problem makes the status `failed`, unless it is `closed`. */
export function withConditions<
  T extends { readonly state: string; readonly reason?: string; readonly notice?: string },
>(status: T, problems: ConditionTexts, notices?: ConditionTexts): T {
  const problem = status.state === 'closed' ? undefined : joinConditions(problems);
  const notice = joinConditions(status.notice, notices);
  return {
    ...status,
    ...(problem !== undefined && { state: 'failed', reason: joinConditions(status.reason, problems) }),
    ...(notice !== undefined && { notice }),
  };
}
