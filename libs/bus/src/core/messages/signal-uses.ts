// Detects the uses of an AbortSignal. That depends on Node's internals, so a self-test checks it.

/** Reports each later use of a signal that has been aborted. */
export function watchUses(signal: AbortSignal, onUse: () => void): void {
  // `AbortSignal.any` reads the state under this symbol instead of calling the getters.
  const state = Object.getOwnPropertySymbols(signal).filter(({ description }) => description === 'kAborted');
  for (const key of ['aborted', 'reason', 'addEventListener', ...state]) {
    const value: unknown = Reflect.get(signal, key);
    const get = (): unknown => {
      onUse();
      return value;
    };
    Object.defineProperty(signal, key, { get, configurable: true });
  }
}

/** No API lists derived signals. Node keeps them, like the listeners, in collections under symbols of the signal. */
export function hasObservers(signal: AbortSignal): boolean {
  return Object.getOwnPropertySymbols(signal).some((key) => {
    const { size = 0 }: { size?: number } = Object(Reflect.get(signal, key));
    return size > 0;
  });
}

let hasPassedSelfTest: boolean | undefined;

/** Whether the two functions above detect each way to observe a signal on this runtime. */
export function canDetectUses(): boolean {
  hasPassedSelfTest ??=
    typeof AbortSignal.any === 'function' &&
    [listen, derive, (signal: AbortSignal): AbortSignal => listen(derive(signal))].every(
      (observe) => isDetectedBeforeAbort(observe) && isDetectedAfterAbort(observe),
    );
  return hasPassedSelfTest;
}

type Observe = (signal: AbortSignal) => AbortSignal;

const listen: Observe = (signal) => (signal.addEventListener('abort', () => {}), signal);
const derive: Observe = (signal) => AbortSignal.any([signal]);

function isDetectedBeforeAbort(observe: Observe): boolean {
  const controller = new AbortController();
  const observed = observe(controller.signal);
  let isFound = hasObservers(controller.signal);
  controller.abort();
  // Some versions of Node link a derived signal only once it has a listener. Until then, it reads its source.
  if (observe === derive) watchUses(controller.signal, () => (isFound = true));
  return observed.aborted && isFound;
}

function isDetectedAfterAbort(observe: Observe): boolean {
  const signal = AbortSignal.abort();
  let isFound = false;
  watchUses(signal, () => (isFound = true));
  observe(signal);
  return isFound;
}
