import type { RegisteredHandler } from '../../core/options/handler-options.js';
import { DEFAULT_DRAIN_MS } from '../../core/options/run-times.js';
import type { HandlerConsumer } from './handler-consumer.js';

/** `ready` and `close` apply to one handler, and everything else to the consumer that it shares. */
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
