import {
  BatchFailed,
  type Call,
  type Contract,
  type Message,
  type Queue,
  type StreamCall,
  type Topic,
  TrunklineError,
  type UploadCall,
} from '@trunkline/bus';
import { checkContract } from '@trunkline/bus/engine';
import { snapshot } from '@trunkline/bus/internal';
import { handlerName, hasSeveralTopics, targetName } from '../decorators/handler-target.js';
import type { DiscoveredHandler } from '../discovery/explorer.js';
import type { RunHandler } from '../module/test-hooks.js';
import { type WaitOptions, timeoutOf } from './wait-options.js';

/** One finished run of a handler. A batch yields one entry per message. */
export interface HandlerCall<T> {
  /** The payload as the handler received it, even if the handler has changed it since. */
  readonly payload: T;
  readonly message: Message;
  /** 1 for the first delivery. */
  readonly attempt: number;
  /** The handler's method, such as `Billing.onOrder`. */
  readonly handler: string;
  readonly outcome: 'done' | 'failed';
  /** The handler's return value. For a stream it is the iterable, which the spy does not read. */
  readonly result?: unknown;
  /** The error that the handler threw. */
  readonly error?: unknown;
}

/** The number of runs that are kept per contract. Older ones are dropped. */
const MAX_RECORDED = 10_000;

/** Records the handler runs of one contract from the moment it is created. */
export class HandlerSpy<T> {
  /** The runs in the order in which they finished. */
  readonly calls: HandlerCall<T>[] = [];
  #taken = 0;
  #notify: (() => void) | undefined;

  constructor(readonly name: string) {}

  /**
   * Resolves with the next finished run that `next` has not returned yet. Rejects with `TIMED_OUT` if there is none
   * within `timeoutMs` (default: 4,000) of real time.
   */
  async next(options: WaitOptions = {}): Promise<HandlerCall<T>> {
    const timeoutMs = timeoutOf(options);
    const index = this.#taken++;
    const untilMs = performance.now() + timeoutMs;
    for (let call = this.calls[index]; ; call = this.calls[index]) {
      if (call !== undefined) return call;
      const remainingMs = untilMs - performance.now();
      if (remainingMs > 0) await this.#waitForCall(remainingMs);
      else break;
    }
    this.#taken -= 1;
    const detail = `${this.name}: no handler finished a message within ${timeoutMs} ms; ${this.calls.length} runs were recorded earlier`;
    throw new TrunklineError('TIMED_OUT', detail);
  }

  add(call: HandlerCall<T>): void {
    this.calls.push(call);
    if (this.calls.length > MAX_RECORDED) {
      this.calls.shift();
      this.#taken = Math.max(0, this.#taken - 1);
    }
    this.#notify?.();
  }

  #waitForCall(waitMs: number): Promise<void> {
    return new Promise((resolve) => {
      const before = this.#notify;
      const timer = setTimeout(resolve, waitMs);
      this.#notify = () => {
        before?.();
        clearTimeout(timer);
        this.#notify = undefined;
        resolve();
      };
    });
  }
}

/** Observes handler runs. Nothing is mocked: the application's own handlers run. */
export class Spies {
  readonly #spies = new Map<string, HandlerSpy<unknown>[]>();

  /** Returns a spy that records the handler runs of a contract from now on. The spy of a topic or queue includes its kinds. */
  on<T, In>(contract: Topic<T, In> | Queue<T, In>): HandlerSpy<T>;
  on<Req, Rep, ReqIn, RepIn>(
    contract: Call<Req, Rep, ReqIn, RepIn> | StreamCall<Req, Rep, ReqIn, RepIn>,
  ): HandlerSpy<Req>;
  on<Req, Part, Rep, ReqIn, PartIn, RepIn>(contract: UploadCall<Req, Part, Rep, ReqIn, PartIn, RepIn>): HandlerSpy<Req>;
  on(contract: Contract): HandlerSpy<never> {
    checkContract(contract);
    const name = handlerName(contract);
    const spy = new HandlerSpy<unknown>(name);
    this.#spies.set(name, [...(this.#spies.get(name) ?? []), spy]);
    return spy as HandlerSpy<never>;
  }

  handler(run: RunHandler, { metadata, label }: DiscoveredHandler): RunHandler {
    if (metadata.kind === 'onJobFailed') return run; // A queue's spy records the runs of its jobs.
    const name = metadata.kind === 'schedule' ? metadata.name : targetName(metadata.contract);
    const isByChannel = metadata.kind === 'subscribe' && hasSeveralTopics(metadata.contract);
    const spiesOf = ({ channel, kind }: Message): HandlerSpy<unknown>[] => {
      const contract = isByChannel ? channel : name;
      return [contract, ...(kind === undefined ? [] : [`${contract} ${kind}`])].flatMap(
        (each) => this.#spies.get(each) ?? [],
      );
    };
    return async (payload, message) => {
      const messages = [message].flat();
      const spies = messages.map(spiesOf);
      if (spies.every(({ length }) => length === 0)) return await run(payload, message);
      const received = (Array.isArray(message) ? (payload as unknown[]) : [payload]).map((each) => snapshot(each));
      const record = (
        outcomeAt: (index: number) => Pick<HandlerCall<unknown>, 'outcome' | 'result' | 'error'>,
      ): void => {
        for (const [index, each] of messages.entries()) {
          const outcome = outcomeAt(index);
          const call = { payload, message: each, attempt: each.attempt, handler: label, ...outcome };
          Object.defineProperty(call, 'payload', { get: received[index]! });
          if ('result' in outcome) Object.defineProperty(call, 'result', { get: snapshot(outcome.result) });
          for (const spy of spies[index]!) spy.add(call);
        }
      };
      try {
        const result = await run(payload, message);
        const isPerMessage = Array.isArray(message) && Array.isArray(result);
        record((index) => ({ outcome: 'done', result: isPerMessage ? (result as unknown[])[index] : result }));
        return result;
      } catch (error) {
        const failures = error instanceof BatchFailed ? error.failures : undefined;
        record((index) => {
          if (failures !== undefined && !failures.has(index)) return { outcome: 'done' };
          return { outcome: 'failed', error: failures === undefined ? error : failures.get(index) };
        });
        throw error;
      }
    };
  }
}
