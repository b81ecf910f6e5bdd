import type { AnyApi } from '@trunkline/kafka-protocol';
import type { Conversation } from './conversation.js';

/** A sequence of requests that runs once against each broker. */
export interface Scenario {
  readonly name: string;
  readonly run: (conversation: Conversation) => Promise<void>;
  /**
   * Why our broker intentionally responds differently. Such a scenario must differ; otherwise the reason is out of
   * date.
   */
  readonly intentionalDifference?: string;
}

/** Builds the scenarios of one family. */
export function scenarios(family: string, runs: Readonly<Record<string, Scenario['run']>>): Scenario[] {
  return Object.entries(runs).map(([name, run]) => ({ name: `${family}: ${name}`, run }));
}

/** Marks a scenario as intentionally different. */
export function intentionalDifference(scenario: Scenario, reason: string): Scenario {
  return { ...scenario, intentionalDifference: reason };
}

/** Builds one scenario for each version of an API from `min` to `max`. */
export function everyVersion(
  family: string,
  api: AnyApi,
  [min, max]: readonly [number, number],
  name: string,
  run: (conversation: Conversation, version: number) => Promise<void>,
): Scenario[] {
  return Array.from({ length: max - min + 1 }, (_, index) => {
    const version = min + index;
    return {
      name: `${family}: ${api.name} v${version} ${name}`,
      run: (conversation: Conversation) => run(conversation, version),
    };
  });
}
