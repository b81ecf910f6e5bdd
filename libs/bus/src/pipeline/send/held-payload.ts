import { isBytes } from '../../core/options/input-types.js';
import { snapshot } from '../../core/snapshot.js';

/** The options whose values a caller can change in place. */
const MUTABLE_OPTIONS = new Set(['key', 'headers', 'retry', 'at', 'expiresAt']);

/** A payload on its way to the send pipeline, which takes its value from the time of the call. */
export class HeldPayload {
  isTaken = false;
  onDropped: (() => void) | undefined;
  #restore: (() => unknown) | undefined;

  /** With `isSingleUse`, the payload is dropped once it is taken, so that a pending send keeps only its bytes. */
  constructor(
    private value: unknown,
    private readonly isSingleUse = false,
  ) {}

  /** Takes a snapshot for a send that must wait, and returns its estimated size. */
  save(): number {
    const restore = snapshot(this.value);
    this.#restore = restore;
    return restore.sizeBytes;
  }

  take(): unknown {
    const value = this.#restore === undefined ? this.value : this.#restore();
    this.isTaken = true;
    if (this.isSingleUse) this.drop();
    return value;
  }

  drop(): void {
    this.onDropped?.();
    this.value = this.#restore = this.onDropped = undefined;
  }
}

/**
 * Calls `send` with stand-ins for a caller's payload and options, which the caller may change as soon as this returns.
 * Most sends reach {@link takePayload} before that. Only one that must wait first pays for a snapshot.
 */
export function holdPayload<T, Options extends object, Result>(
  payload: T,
  options: Options,
  send: (payload: T, options: Options) => Result,
): Result {
  if (typeof payload !== 'object' || payload === null || payload instanceof HeldPayload)
    return send(payload, copyOptions(options));
  const held = new HeldPayload(payload);
  const result = send(held as T, copyOptions(options));
  if (!held.isTaken) held.save();
  return result;
}

/** The value that a payload had when it was passed to {@link holdPayload}. Encode it before the next `await`. */
export function takePayload(payload: unknown): unknown {
  return payload instanceof HeldPayload ? payload.take() : payload;
}

/** Anything but a plain object stays as it is, so that the checks of options see its type. */
export function copyOptions<Options extends object>(options: Options): Options {
  if ((options as Options | undefined)?.constructor !== Object) return options;
  const copy = { ...options };
  for (const name in copy) if (MUTABLE_OPTIONS.has(name)) Reflect.set(copy, name, copyOption(copy[name]));
  return copy;
}

function copyOption(value: unknown): unknown {
  if (value?.constructor !== Object) return copyValue(value);
  const copy: Record<string, unknown> = { ...value };
  for (const name in copy) copy[name] = copyValue(copy[name]);
  return copy;
}

function copyValue(value: unknown): unknown {
  if (isBytes(value)) return new Uint8Array(value);
  return value instanceof Date ? new Date(value) : value;
}
