import { TrunklineError } from '@trunkline/bus';

/** What a run does to the cluster and its processes. */
export type Scenario = 'deploys' | 'leader moves' | 'faults';

/** These promise that the request has not run, and never will. */
const REFUSALS: readonly string[] = ['NO_RESPONDER', 'OVERLOADED'];
const FAULT_ERRORS: readonly string[] = [...REFUSALS, 'TIMED_OUT', 'RESPONDER_LOST', 'ENGINE_UNAVAILABLE', 'CLOSED'];

export interface SentRequest {
  readonly mayRedeliver: boolean;
  /** Its timeout is far longer than any queue. */
  readonly isPatient: boolean;
}

interface Entry extends SentRequest {
  /** The process of each run. */
  readonly runs: string[];
  refusal?: string;
}

/** Every request of a run, with its runs and its outcome. Each is checked as it is observed. */
export class CallLedger {
  readonly violations: string[] = [];
  replyCount = 0;
  readonly #entries = new Map<string, Entry>();

  constructor(
    private readonly scenario: Scenario,
    private readonly record: (situation: string, request: string) => void,
  ) {}

  sent(request: string, options: SentRequest): void {
    this.#entries.set(request, { ...options, runs: [] });
  }

  ran(request: string, process: string): void {
    const { runs, refusal, mayRedeliver } = this.#entries.get(request)!;
    runs.push(process);
    if (refusal !== undefined) this.violations.push(`${request} ran after it had failed with ${refusal}`);
    if (runs.length === 1) return;
    this.record('request redelivered', request);
    const runsMax = mayRedeliver && this.scenario === 'faults' ? 2 : 1;
    if (runs.length > runsMax) this.violations.push(`${request} ran ${runs.length} times, in ${runs.join(' and ')}`);
  }

  replied(request: string, reply: string): void {
    this.replyCount += 1;
    const isRight = this.#entries.get(request)!.runs.some((process) => reply === replyTo(request, process));
    if (!isRight) this.violations.push(`${request} received the wrong reply "${reply}"`);
  }

  failed(request: string, reason: unknown): void {
    const entry = this.#entries.get(request)!;
    const code = reason instanceof TrunklineError ? reason.code : 'an unexpected error';
    this.record(`call failed with ${code}`, request);
    if (REFUSALS.includes(code)) {
      entry.refusal = code;
      if (entry.runs.length > 0) this.violations.push(`${request} failed with ${code} although it had run`);
    }
    if (!this.#allowedErrors(entry).includes(code)) this.violations.push(`${request} failed: ${String(reason)}`);
  }

  #allowedErrors({ isPatient, mayRedeliver }: Entry): readonly string[] {
    if (this.scenario === 'faults') return FAULT_ERRORS;
    // A request that crosses its router's notice can be neither found nor proven unsent.
    const lost = this.scenario === 'leader moves' && !mayRedeliver ? ['RESPONDER_LOST'] : [];
    return isPatient ? lost : [...lost, 'OVERLOADED', 'TIMED_OUT'];
  }
}

export function replyTo(request: string, process: string): string {
  return `${process} replies to ${request}`;
}
