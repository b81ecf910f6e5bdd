/** Code cannot learn of an abort without one of these, or `onabort`, whose setter calls `addEventListener`. */
const MEMBERS = ['aborted', 'reason', 'throwIfAborted', 'addEventListener'] as const;

/** Records whether application code has read the signal of one run. A run that has not cannot have stopped early for it. */
export class SignalUse {
  wasRead = false;

  /** Runs the bus's own code, whose reads do not count. */
  unrecorded<T>(read: () => T): T {
    const { wasRead } = this;
    try {
      return read();
    } finally {
      this.wasRead = wasRead;
    }
  }

  /** Makes a signal count as read when it is used. An interceptor also obtains one just by spreading its exchange. */
  watch(signal: AbortSignal): AbortSignal {
    if (Object.hasOwn(signal, 'aborted')) return signal;
    for (const name of MEMBERS) {
      const get = (): unknown => {
        this.wasRead = true;
        return Reflect.get(AbortSignal.prototype, name, signal);
      };
      Object.defineProperty(signal, name, { get, configurable: true });
    }
    return signal;
  }
}
