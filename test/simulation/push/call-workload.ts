import { SimCaller, SimResponder } from '../system/calls.js';
import type { SimHost } from '../system/host.js';
import { readItems, respondWithItems } from './stream-calls.js';

/** The number of replies that the caller must receive once faults have stopped. */
const RECOVERY_REPLIES = 3;
/** One call in this many also starts a stream. */
const CALLS_PER_STREAM = 8;

/** A caller and a responder on a cluster, whose requests, replies and streams meet leader changes. */
export class CallWorkload {
  readonly #caller: SimCaller;
  readonly #responder: SimResponder;
  #calls = 0;
  #replyTarget: number | undefined;

  constructor(host: (kind: string) => SimHost) {
    const responder = host('responder');
    this.#responder = new SimResponder(responder, (bus) => respondWithItems(bus, responder));
    this.#caller = new SimCaller(host('caller'));
  }

  get processes(): readonly (SimCaller | SimResponder)[] {
    return [this.#caller, this.#responder];
  }

  act(): void {
    this.#caller.act();
    if (++this.#calls % CALLS_PER_STREAM === 0) void readItems(this.#caller, `stream${this.#calls}`);
  }

  /** Call repeatedly once faults have stopped. It makes calls until enough of them have succeeded. */
  pendingWork(): string[] {
    const caller = this.#caller;
    this.#replyTarget ??= caller.replyCount + RECOVERY_REPLIES;
    if (caller.replyCount >= this.#replyTarget) return this.processes.flatMap((process) => process.healthProblems());
    if (caller.idle) caller.act();
    return [`${caller.host.name} has not received enough replies`];
  }
}
