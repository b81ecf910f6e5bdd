import type { RegisteredHandler } from '../../core/options/handler-options.js';
import { DEFAULT_DRAIN_MS } from '../../core/options/run-times.js';
import type { HandlerConsumer } from './handler-consumer.js';

/**
 * Creates the object that the application gets for the handler of one kind. Its `ready` and `close` apply to that
 * handler alone. Its other members apply to the consumer that all kinds share.
 */
export function handleOf(
  consumer: HandlerConsumer,
  ready: () => Promise<void>,
  close: (deadlineMs: number) => Promise<void>,
): RegisteredHandler {
  let closed: Promise<void> | undefined;
  return {
    get name() {
      return consumer.name;
    },
    pause: () => consumer.pause(),
    resume: () => consumer.resume(),
    close: (deadlineMs = DEFAULT_DRAIN_MS) => (closed ??= close(deadlineMs)),
    ready,
    health: () => (closed === undefined ? consumer.health() : { ...consumer.health(), state: 'closed' }),
  };
}
