import { canDetectUses, hasObservers, watchUses } from './signal-uses.js';

/** Aborts one of the signals of a run. */
export interface RunController {
  readonly signal: AbortSignal;
  abort(reason: unknown): void;
}

interface OwnSignal {
  readonly controller: AbortController;
  readonly parent: AbortSignal | undefined;
  reason: unknown;
}

/**
 * Creates the signals of one run, and records whether application code may have noticed an abort: through a listener or
 * a derived signal that existed at the abort, or by using a signal afterwards. A run that has not cannot have stopped
 * early. The bus's own code therefore adds no listeners, and uses {@link reasonOf} and `onAbort`.
 */
export class RunSignals {
  wasNoticed = false;
  /** Whether a handler or an interceptor has obtained one of the signals. */
  wasObtained = false;
  /** Called after every abort, also of a signal that was aborted before. */
  onAbort: (() => void) | undefined;
  /** Why an `InnerSignal` was aborted, unless a later try of the handler has succeeded. */
  innerAbort: Error | undefined;
  /** The messages of the run's batch. Their handler may stop on the signal of any of them. */
  batch: readonly unknown[] | undefined;
  readonly #all: OwnSignal[] = [];

  /** Where the uses of a signal cannot be detected reliably, obtaining it is enough. */
  mayHaveNoticed(hasForeignSignal = false): boolean {
    return this.wasNoticed || (this.wasObtained && (hasForeignSignal || !canDetectUses()));
  }

  owns(signal: AbortSignal): boolean {
    return this.#all.some(({ controller }) => controller.signal === signal);
  }

  /** The new signal is also aborted with `parent`, which must belong to this run. */
  create(parent?: AbortSignal): RunController {
    const controller = new AbortController();
    const signal = Object.defineProperty(controller.signal, 'throwIfAborted', THROW_IF_ABORTED);
    const own: OwnSignal = { controller, parent, reason: undefined };
    this.#all.push(own);
    const inherited = parent && this.reasonOf(parent);
    if (inherited !== undefined) this.#abort(own, inherited);
    const abort = (reason: unknown): void => {
      this.#abort(own, reason);
      this.onAbort?.();
    };
    return { signal, abort };
  }

  /** Like `signal.reason`, without counting as a use of that signal. */
  reasonOf(signal: AbortSignal): unknown {
    const own = this.#all.find(({ controller }) => controller.signal === signal);
    return own === undefined ? signal.reason : own.reason;
  }

  #abort(own: OwnSignal, reason: unknown): void {
    if (own.reason !== undefined) return;
    own.reason = reason;
    const { signal } = own.controller;
    if (hasObservers(signal)) this.wasNoticed = true;
    own.controller.abort(reason);
    own.reason = signal.reason; // It has a default.
    watchUses(signal, () => (this.wasNoticed = true));
    for (const child of this.#all) if (child.parent === signal) this.#abort(child, reason);
  }
}

/** The built-in method does not read `aborted`, so a call through a reference that was bound earlier would be missed. */
const THROW_IF_ABORTED: PropertyDescriptor = {
  configurable: true,
  writable: true,
  value(this: AbortSignal): void {
    if (this.aborted) throw this.reason;
  },
};
