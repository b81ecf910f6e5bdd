/** Aborts one of the signals of a run. */
export interface RunController {
  readonly signal: AbortSignal;
  abort(reason: unknown): void;
}

/**
 * Creates the signals of one run, and records whether application code may have noticed an abort: through a listener or
 * a derived signal that existed at the abort, or by using a signal afterwards. A run that has not cannot have stopped
 * early. The bus's own code therefore adds no listeners, and uses {@link reasonOf} and `onAbort`.
 */
export class RunSignals {
  wasNoticed = false;
  /** Called after every abort, also of a signal that was aborted before. */
  onAbort: (() => void) | undefined;
  readonly #all: { readonly controller: AbortController; readonly parent: AbortSignal | undefined }[] = [];

  owns(signal: AbortSignal): boolean {
    return this.#all.some(({ controller }) => controller.signal === signal);
  }

  /** The new signal is also aborted with `parent`, which must belong to this run. */
  create(parent?: AbortSignal): RunController {
    const controller = new AbortController();
    const signal = Object.defineProperty(controller.signal, 'throwIfAborted', THROW_IF_ABORTED);
    this.#all.push({ controller, parent });
    const inherited = parent && this.reasonOf(parent);
    if (inherited !== undefined) this.#abort(controller, inherited);
    const abort = (reason: unknown): void => {
      this.#abort(controller, reason);
      this.onAbort?.();
    };
    return { signal, abort };
  }

  /** Like `signal.reason`, without counting as a use of that signal. */
  reasonOf(signal: AbortSignal): unknown {
    return this.owns(signal) ? Reflect.get(AbortSignal.prototype, 'reason', signal) : signal.reason;
  }

  #abort(controller: AbortController, reason: unknown): void {
    const { signal } = controller;
    if (this.reasonOf(signal) !== undefined) return;
    if (!canFindObservers() || hasObservers(signal)) this.wasNoticed = true;
    controller.abort(reason);
    watchUses(signal, () => (this.wasNoticed = true));
    for (const child of this.#all) if (child.parent === signal) this.#abort(child.controller, reason);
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

function watchUses(signal: AbortSignal, onUse: () => void): void {
  for (const name of ['aborted', 'reason', 'addEventListener']) {
    const get = (): unknown => {
      onUse();
      return Reflect.get(AbortSignal.prototype, name, signal);
    };
    Object.defineProperty(signal, name, { get, configurable: true });
  }
}

/** No API lists derived signals. Node keeps them, like the listeners, in collections under symbols of the signal. */
function hasObservers(signal: AbortSignal): boolean {
  return Object.getOwnPropertySymbols(signal).some((key) => {
    const { size = 0 }: { size?: number } = Object(Reflect.get(signal, key));
    return size > 0;
  });
}

let areObserversVisible: boolean | undefined;

/** Tries each way to observe a signal, once. On a runtime that hides one, every abort of a signal counts as noticed. */
function canFindObservers(): boolean {
  const listen = (signal: AbortSignal): AbortSignal => (signal.addEventListener('abort', () => {}), signal);
  const derive = (signal: AbortSignal): AbortSignal => AbortSignal.any([signal]);
  areObserversVisible ??=
    typeof AbortSignal.any === 'function' &&
    [listen, derive, (signal: AbortSignal) => listen(derive(signal))].every((observe) => {
      const controller = new AbortController();
      const observed = observe(controller.signal);
      let isFound = hasObservers(controller.signal);
      controller.abort();
      // Recent versions of Node link a derived signal only once it has a listener. Until then, it reads its source.
      if (observe === derive) watchUses(controller.signal, () => (isFound = true));
      return observed.aborted && isFound;
    });
  return areObserversVisible;
}
