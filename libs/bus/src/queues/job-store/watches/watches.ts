import { TrunklineError } from '../../../core/errors/error.js';
import type { WatchOptions } from '../../tracked/watch-types.js';
import { checkRequestOptions } from '../../../pipeline/send/send-checks.js';

type Events<Event> = (signal: AbortSignal) => AsyncGenerator<Event, void, undefined>;

/** The running watches of a bus. */
export class Watches {
  readonly #running = new Set<() => void>();
  #hasEnded = false;

  /** Starts at the first `next`. Unlike that of a generator, its `return` also ends a `next` that is waiting. */
  open<Event>(subject: string, { signal }: WatchOptions, events: Events<Event>): AsyncIterableIterator<Event> {
    checkRequestOptions(subject, signal === undefined ? {} : { signal });
    const stop = new AbortController();
    const iterator = this.#run(subject, signal, stop, events);
    return {
      next: () => iterator.next(),
      return: () => {
        stop.abort(RETURNED);
        return iterator.return();
      },
      [Symbol.asyncIterator]() {
        return this;
      },
    };
  }

  /** They throw `CLOSED`, and so do later ones. */
  endAll(): void {
    this.#hasEnded = true;
    for (const end of this.#running) end();
  }

  async *#run<Event>(
    subject: string,
    signal: AbortSignal | undefined,
    stop: AbortController,
    events: Events<Event>,
  ): AsyncGenerator<Event, void, undefined> {
    const onAbort = (): void =>
      stop.abort(new TrunklineError('ABORTED', `${subject}: the caller stopped watching`, { cause: signal?.reason }));
    const onClose = (): void =>
      stop.abort(new TrunklineError('CLOSED', `${subject}: the bus is closing; watch from another process`));
    if (this.#hasEnded) onClose();
    if (signal?.aborted === true) onAbort();
    signal?.addEventListener('abort', onAbort);
    this.#running.add(onClose);
    try {
      stop.signal.throwIfAborted();
      for await (const event of events(stop.signal)) {
        stop.signal.throwIfAborted();
        yield event;
      }
    } catch (reason) {
      if (stop.signal.reason !== RETURNED) throw stop.signal.aborted ? stop.signal.reason : reason;
    } finally {
      signal?.removeEventListener('abort', onAbort);
      this.#running.delete(onClose);
    }
  }
}

const RETURNED = Symbol('returned');
