import type { MemberOrigin } from '@trunkline/broker-coordinator';
import { IN_PROCESS_HOST } from '../server/in-process-link.js';

const CHOSEN_IDS_MAX = 10_000;
const CHOSEN_ID_LENGTH_MAX = 256;

/**
 * Recognizes group members that ran inside an earlier process of an embedded broker.
 *
 * A client on an in-process link cannot outlive its process. Its member id ends with the id of the current run, so any
 * stored in-process member without that suffix is dead, and its group need not wait for its session to expire.
 * Members that choose their own ids (KIP-1082) are remembered instead.
 */
export class InProcessMembers {
  readonly #chosenIds = new Set<string>();
  /** Whether some id could not be remembered. No member is then presumed dead. */
  #isIncomplete = false;

  /** See `BrokerOptions.runId`. Without one, in-process members are treated like all others. */
  constructor(private readonly runId: string | undefined) {}

  /** The generated part of a new member's id. */
  idFor(clientHost: string, uniqueId: string): string {
    return this.#isTracked(clientHost) ? `${uniqueId}-${this.runId}` : uniqueId;
  }

  /** Notes that a member of this run joins with an id of its own choice. */
  joined(clientHost: string, memberId: string): void {
    if (!this.#isTracked(clientHost)) return;
    if (this.#chosenIds.size < CHOSEN_IDS_MAX && memberId.length <= CHOSEN_ID_LENGTH_MAX) this.#chosenIds.add(memberId);
    else this.#isIncomplete = true;
  }

  left(memberId: string): void {
    this.#chosenIds.delete(memberId);
  }

  isDead({ clientHost, memberId }: MemberOrigin): boolean {
    if (this.#isIncomplete || this.#chosenIds.has(memberId)) return false;
    return this.#isTracked(clientHost) && !memberId.endsWith(`-${this.runId}`);
  }

  /** A client's host as it is stored with its leases. That of an in-process client names the run of the process. */
  originOf(clientHost: string): string {
    return this.#isTracked(clientHost) ? `${clientHost}#${this.runId}` : clientHost;
  }

  /** Whether an origin is an earlier process. A client inside an embedded broker cannot outlive its process. */
  isEarlierRun(origin: string): boolean {
    const prefix = `/${IN_PROCESS_HOST}#`;
    return this.runId !== undefined && origin.startsWith(prefix) && origin !== prefix + this.runId;
  }

  #isTracked(clientHost: string): boolean {
    return this.runId !== undefined && clientHost === `/${IN_PROCESS_HOST}`;
  }
}
