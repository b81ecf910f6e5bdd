import { remoteFailure } from '../frames.js';
import type { UploadCall } from '../../core/contracts/contract.js';
import { type DecoderSettings, decodePayload } from '../../core/contracts/decoding.js';
import type { Delivery } from '../../core/engine.js';
import { RemoteError, TrunklineError } from '../../core/errors/error.js';
import { checkRequest, markInvalidPart } from '../../core/errors/error-response.js';
import { CreditWindow } from './credit-window.js';
import { frameSequence } from './stream-frames.js';

/**
 * The parts of one upload, as its handler reads them. At most one window of parts is buffered. After a failure every
 * `next` throws, so an interrupted upload never looks complete.
 */
export class UploadedParts<Part> implements AsyncIterableIterator<Part> {
  readonly window: CreditWindow;
  #frames: Delivery[] = [];
  #isFinished = false;
  #failure: Error | undefined;
  #wake: (() => void) | undefined;
  #tail: Promise<unknown> = Promise.resolve();

  constructor(
    readonly call: Pick<UploadCall<unknown, Part, unknown, never, never, never>, 'name' | 'part'>,
    private readonly deps: DecoderSettings,
    /** Called when new credit should be sent to the caller. */
    readonly onCredit: () => void,
  ) {
    this.window = new CreditWindow(deps.limits.streamCreditItems);
  }

  /** Whether every part that the handler wants has arrived. */
  get isComplete(): boolean {
    return this.#isFinished && this.#failure === undefined;
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  next(): Promise<IteratorResult<Part>> {
    const result = this.#tail.then(() => this.#next());
    this.#tail = result.catch(() => {});
    return result;
  }

  /** The handler stops reading. The caller then waits for the reply. */
  return(): Promise<IteratorResult<Part>> {
    this.#frames = [];
    this.#isFinished = true;
    return Promise.resolve({ done: true, value: undefined });
  }

  /** Fails the upload immediately, dropping buffered parts. */
  fail(error: Error): void {
    this.#frames = [];
    this.#end(error);
  }

  receive(delivery: Delivery): void {
    const frame = frameSequence(delivery.headers);
    if (frame === undefined || this.#isFinished || this.window.isDuplicate(frame)) return;
    const problem = this.window.receive(frame);
    if (problem !== undefined) {
      return this.fail(new TrunklineError('STREAM_BROKEN', `${this.call.name}: ${problem}; retry the upload`));
    }
    if (frame.kind !== 'item') {
      const from = `the caller of ${this.call.name}`;
      return this.#end(
        frame.kind === 'end'
          ? undefined
          : markInvalidPart(new RemoteError(from, remoteFailure(delivery), 'failed with')),
      );
    }
    this.#frames.push(delivery);
    this.#wake?.();
  }

  async #next(): Promise<IteratorResult<Part>> {
    while (true) {
      const frame = this.#frames.shift();
      if (frame !== undefined) return { done: false, value: await this.#decode(frame) };
      if (this.#failure !== undefined) throw this.#failure;
      if (this.#isFinished) return { done: true, value: undefined };
      await new Promise<void>((resolve) => (this.#wake = resolve));
    }
  }

  async #decode(frame: Delivery): Promise<Part> {
    if (this.window.consume()) this.onCredit();
    try {
      return await checkRequest(() => decodePayload(this.call.part, frame, this.deps));
    } catch (reason) {
      this.fail(TrunklineError.from(reason, 'DECODE_FAILED'));
      throw reason;
    }
  }

  #end(failure: Error | undefined): void {
    this.#failure ??= failure;
    this.#isFinished = true;
    this.#wake?.();
  }
}
