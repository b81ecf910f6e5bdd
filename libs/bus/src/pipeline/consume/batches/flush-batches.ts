import type { RegisteredHandler } from '../../../core/options/handler-options.js';
import { HandlerConsumer } from '../handler-consumer.js';

/** For the test bus: starts the batches that a handler is filling, as soon as a slot is free. */
export function flushBatches(handler: RegisteredHandler | undefined): void {
  if (handler instanceof HandlerConsumer) handler.spec.batches?.flush();
}
