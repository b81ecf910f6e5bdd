/**
 * Title fragments of the suite's tests during which no broker is crashed. These tests have a deadline shorter than a
 * failover, check an engine's health at one instant, or count at-least-once deliveries, which repeat when a broker
 * crashes between a delivery and its acknowledgement. All other tests must pass whichever broker crashes.
 */
export const RUN_WITHOUT_CRASHES = [
  'time out',
  'stay open for a slow caller',
  'stay open while either end',
  'cancelled at the responder',
  'expired before it could start',
  'paused, and continue when resumed',
  'each once, when nothing fails',
  'take high-priority jobs first',
  'a schedule',
  'publish their sends on success',
  'continue their attempts and backoff in the next process, and repeat nothing',
  'when a thousand are in flight',
  'do not exceed the credit of a slow caller',
  'are redriven only to the group that failed',
  'are running once they have their permit',
  'blocks only its key, which keeps its order',
  'replays from a time once',
  'needs no instance, and skips unfinished events',
  'changes nothing while a handler runs',
];

/** Apache Kafka takes about ten seconds to elect new leaders, and these tests have shorter deadlines. */
export const SHORTER_THAN_KAFKA_FAILOVER = [
  'are drained once no handler runs',
  'of a stream request deliver each item once',
  // A lookup of the responders that times out turns NO_RESPONDER into RESPONDER_LOST.
  'not for a request that was given up',
  // `bus.backlog` rejects if a leader or coordinator does not respond within 5 s.
  'is read by a process without workers',
];
