import { AsyncLocalStorage } from 'node:async_hooks';
import { Logger } from '@nestjs/common';
import type { Message } from '@trunkline/bus';
import { isFirstTime } from '@trunkline/kernel';
import { type HandlerMetadata, isStreamResponder } from '../decorators/handler-metadata.js';
import type { RunHandler } from '../module/test-hooks.js';
import { TracedStream, isIterable } from '../traces/traced-stream.js';
import { CONTEXT_TYPE } from './context-type.js';

interface HookContext {
  getPattern(): string | undefined;
  getArgs(): unknown[];
  getArgByIndex(index: number): unknown;
}

type StartHook = (transportId: symbol, context: HookContext, run: () => Promise<void>) => unknown;
type EndHook = (transportId: symbol, context: HookContext) => unknown;

/** Represents the handlers of a bus among Nest's RPC targets, on which tools such as Observe set their hooks. */
export class ProcessingHooks {
  readonly transportId: symbol = Symbol.for(CONTEXT_TYPE);
  #start: StartHook | undefined;
  #end: EndHook | undefined;

  setOnProcessingStartHook(hook: StartHook): void {
    this.#start = hook;
  }

  setOnProcessingEndHook(hook: EndHook): void {
    this.#end = hook;
  }

  /** Runs a handler between the hooks: exactly once, whatever they do. Returns `run` itself if no hook is set. */
  around(run: RunHandler, metadata: HandlerMetadata): RunHandler {
    if (this.#start === undefined && this.#end === undefined) return run;
    const isStream = isStreamResponder(metadata);
    return (payload, message) =>
      new Promise((resolve, reject) => {
        const context = hookContext(metadata, payload, message);
        let running: Promise<void> | undefined;
        const runOnce = (): Promise<void> =>
          (running ??= this.#runAndEnd(() => run(payload, message), context, isStream).then(resolve, reject));
        void this.#call(() => this.#start?.(this.transportId, context, runOnce)).then(runOnce);
      });
  }

  async #runAndEnd(run: () => unknown, context: HookContext, isStream: boolean): Promise<unknown> {
    let ending: Promise<void> | undefined;
    const end = (): void => void (ending ??= this.#call(() => this.#end?.(this.transportId, context)));
    try {
      const result = await run();
      if (isStream && isIterable(result))
        return new TracedStream(result, AsyncLocalStorage.snapshot(), AsyncLocalStorage.bind(end));
      end();
      return result;
    } catch (reason) {
      end();
      throw reason;
    }
  }

  async #call(hook: () => unknown): Promise<void> {
    try {
      await hook();
    } catch (reason) {
      if (!isFirstTime(this)) return;
      new Logger('Trunkline').warn(`A processing hook failed, so traces of handlers may be missing: ${String(reason)}`);
    }
  }
}

function hookContext(metadata: HandlerMetadata, payload: unknown, message: Message | Message[]): HookContext {
  const args = [payload, message];
  // The schedules of a service can share one channel.
  const pattern = metadata.kind === 'schedule' ? metadata.name : [message].flat()[0]?.channel;
  return { getPattern: () => pattern, getArgs: () => args, getArgByIndex: (index) => args[index] };
}
