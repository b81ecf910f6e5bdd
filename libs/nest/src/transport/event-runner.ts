import { type MessageHandler, Transport } from '@nestjs/microservices';
import { type Message, Reject, TrunklineError } from '@trunkline/bus';
import { waitAtMost } from '@trunkline/bus/engine';
import { positionOf } from '@trunkline/bus/internal';
import type { Clock, Logger } from '@trunkline/kernel';
import { nodeClock } from '@trunkline/platform';
import { isObservable, lastValueFrom } from 'rxjs';
import { misuse } from '../errors.js';
import type { HandlerContext } from './handler-context.js';
import { RmqChannel, type Verdict } from './replaces/rmq-channel.js';
import { asError } from './response-sender.js';
import { markAsEvent } from './rpc-outcomes.js';
import type { TrunklineServerOptions } from './server-options.js';

/** RabbitMQ's default `consumer_timeout`. */
const ACK_TIMEOUT_MS = 1_800_000;
const ACK_TIMEOUT_MS_MAX = 86_400_000;
/** The most events whose finished handlers are remembered. */
const REMEMBERED_MAX = 10_000;

/** One handler's run of an event. */
interface Run {
  readonly handler: MessageHandler;
  verdict?: Verdict;
  thrown?: Error;
}

/** Runs the handlers of an event, and decides its outcome from their results and acknowledgements. */
export class EventRunner {
  readonly channel: RmqChannel;
  readonly #isRmq: boolean;
  /** Set with `noAck: false`. */
  readonly #ackTimeoutMs: number | undefined;
  readonly #clock: Clock;
  /** By the position of an event that is being retried: the runs that are not repeated. */
  readonly #finished = new Map<string, readonly Run[]>();

  /** Throws `MISUSE` for invalid options. */
  constructor(
    options: TrunklineServerOptions,
    private readonly logger: Logger,
  ) {
    this.channel = new RmqChannel((text) => logger.error(text));
    this.#isRmq = options.replaces === Transport.RMQ;
    this.#ackTimeoutMs = ackTimeoutOf(options);
    this.#clock = options.clock ?? nodeClock;
  }

  /** Settles when every handler has returned. Rejects if the event is to be retried or dead-lettered. */
  async run(
    handlers: readonly MessageHandler[],
    data: unknown,
    message: Message,
    contextOf: (index: number) => HandlerContext,
  ): Promise<void> {
    const earlier = this.#takeFinished(message);
    const runs = handlers
      .filter((handler) => !earlier.some((run) => run.handler === handler))
      .map((handler): Run => ({ handler }));
    const contexts = runs.map((_, index) => contextOf(index));
    for (const context of contexts) markAsEvent(context, runs.length > 1);
    let onVerdict: (() => void) | undefined;
    const stops = (this.#isRmq ? runs : []).map((run, index) =>
      this.channel.expectVerdict(contexts[index]!.getArgByIndex(0) as object, (verdict) => {
        run.verdict = verdict;
        onVerdict?.();
      }),
    );
    const all = [...earlier, ...runs];
    try {
      await Promise.all(runs.map((run, index) => this.#invoke(run, data, contexts[index]!)));
      const timeoutMs = this.#ackTimeoutMs;
      if (timeoutMs !== undefined && all.every(({ verdict, thrown }) => (verdict ?? thrown) === undefined)) {
        const isSettled = await waitAtMost(
          this.#clock,
          timeoutMs,
          new Promise<void>((resolve) => (onVerdict = resolve)),
        );
        if (!isSettled) throw new TrunklineError('TIMED_OUT', `no ack or nack within ${timeoutMs} ms (ackTimeoutMs)`);
      }
    } finally {
      for (const stop of stops) stop();
    }
    this.#conclude(all, message);
  }

  async #invoke(run: Run, data: unknown, context: HandlerContext): Promise<void> {
    try {
      const result: unknown = await run.handler(data, context);
      if (isObservable(result)) await lastValueFrom(result, { defaultValue: undefined });
    } catch (reason) {
      run.thrown = asError(reason);
      if (run.verdict !== 'ack' || run.thrown instanceof Reject) return;
      const text = `${context.getTopic()}: a handler failed after its ack, so the event is not retried`;
      this.logger.error(text, { error: run.thrown.stack ?? run.thrown.message });
    }
  }

  /** One handler's `Reject` waits until the others have had their retries. */
  #conclude(runs: readonly Run[], message: Message): void {
    const failed = runs.find(needsRetry) ?? runs.find((run) => failureOf(run) !== undefined);
    if (failed === undefined) return;
    const finished = runs.filter((run) => !needsRetry(run));
    if (needsRetry(failed) && finished.length > 0) {
      this.#finished.set(positionOf(message), finished);
      if (this.#finished.size > REMEMBERED_MAX) this.#finished.delete(this.#finished.keys().next().value!);
    }
    throw failureOf(failed)!;
  }

  /** A first attempt at a known position is a replay, which is meant for every handler. */
  #takeFinished(message: Message): readonly Run[] {
    if (this.#finished.size === 0) return [];
    const position = positionOf(message);
    const finished = this.#finished.get(position) ?? [];
    this.#finished.delete(position);
    return message.attempt > 1 ? finished : [];
  }
}

/** A `Reject` counts even after an `ack`: it repeats nothing, and keeps the event as a dead letter. */
function failureOf({ verdict, thrown }: Run): Error | undefined {
  if (thrown instanceof Reject) return thrown;
  if (verdict === 'ack') return undefined;
  return verdict instanceof Reject ? verdict : (thrown ?? verdict);
}

function needsRetry(run: Run): boolean {
  const failure = failureOf(run);
  return failure !== undefined && !(failure instanceof Reject);
}

function ackTimeoutOf({ replaces, noAck = true, ackTimeoutMs }: TrunklineServerOptions): number | undefined {
  if (typeof noAck !== 'boolean') throw misuse(`noAck must be true or false, got ${JSON.stringify(noAck)}`);
  if (noAck && ackTimeoutMs !== undefined) throw misuse('ackTimeoutMs needs noAck: false');
  if (noAck) return undefined;
  if (replaces !== Transport.RMQ) throw misuse('noAck: false needs replaces: Transport.RMQ');
  const timeoutMs = ackTimeoutMs ?? ACK_TIMEOUT_MS;
  if (Number.isInteger(timeoutMs) && timeoutMs >= 1 && timeoutMs <= ACK_TIMEOUT_MS_MAX) return timeoutMs;
  throw misuse(`ackTimeoutMs must be an integer from 1 to ${ACK_TIMEOUT_MS_MAX}, got ${JSON.stringify(timeoutMs)}`);
}
