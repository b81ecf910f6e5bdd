import type { MemberOrigin } from '@trunkline/coordinator';
import { IN_PROCESS_HOST } from '../server/in-process-link.js';

/**
 * Recognizes group members that ran inside an earlier process of an embedded broker.
 *
 * A client on an in-process link cannot outlive its process. Its member id ends with the id of the current run, so any
 * stored in-process member without that suffix is dead, and its group need not wait for its session to expire.
 */
export class InProcessMembers {
  /** See `BrokerOptions.runId`. Without one, in-process members are treated like all others. */
  constructor(private readonly runId: string | undefined) {}

  /** The generated part of a new member's id. */
  idFor(clientHost: string, uniqueId: string): string {
    return this.#isTracked(clientHost) ? `${uniqueId}-${this.runId}` : uniqueId;
  }

  isDead({ clientHost, memberId }: MemberOrigin): boolean {
    return this.#isTracked(clientHost) && !memberId.endsWith(`-${this.runId}`);
  }

  #isTracked(clientHost: string): boolean {
    return this.runId !== undefined && clientHost === `/${IN_PROCESS_HOST}`;
  }
}
