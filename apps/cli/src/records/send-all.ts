import { CliError, describeFailure } from '../core/errors.js';
import type { Session } from '../core/session.js';
import type { Destination } from './destination.js';
import type { InputMessage } from './input.js';

const MAX_IN_FLIGHT = 1_000;
/** Half of the send buffer of the Kafka client and of the Redis engine. */
const MAX_IN_FLIGHT_BYTES = 16 * 1_048_576;

/**
 * Sends messages as they are read and resolves with their number. After a failure it reads no further, waits for the
 * messages in flight and rejects with an error that says how many were sent.
 */
export async function sendAll(
  messages: AsyncIterable<InputMessage>,
  destination: Destination,
  { print, signal }: Pick<Session, 'print' | 'signal'>,
): Promise<number> {
  let [sent, failed, inFlight, inFlightBytes] = [0, 0, 0, 0];
  let firstError: { readonly reason: unknown; readonly origin?: string } | undefined;
  let lastOrigin = 'the start of the input';
  let wake = (): void => {};
  const settled = (): Promise<void> => new Promise((resolve) => (wake = resolve));
  const send = async ({ origin, ...message }: InputMessage): Promise<void> => {
    const bytes = message.value?.byteLength ?? 0;
    inFlight += 1;
    inFlightBytes += bytes;
    try {
      const { json, text } = await destination.send(message);
      sent += 1;
      await print.item(json, () => text);
    } catch (reason) {
      failed += 1;
      firstError ??= { reason, origin };
    }
    inFlight -= 1;
    inFlightBytes -= bytes;
    wake();
  };
  const isFull = (): boolean => inFlight >= MAX_IN_FLIGHT || inFlightBytes >= MAX_IN_FLIGHT_BYTES;
  const isBusy = (): boolean => inFlight > 0;
  const interrupted = (): void =>
    print.note(`interrupted: ${count(sent)} acknowledged; nothing after ${lastOrigin} was sent`);
  signal.addEventListener('abort', interrupted);
  try {
    for await (const message of messages) {
      if (firstError !== undefined || signal.aborted) break;
      lastOrigin = message.origin;
      void send(message);
      while (isFull()) await settled();
    }
  } catch (reason) {
    firstError ??= { reason };
  }
  while (isBusy()) await settled();
  signal.removeEventListener('abort', interrupted);
  if (firstError === undefined) return sent;
  const summary =
    sent === 0
      ? 'No messages were sent.'
      : `${count(sent)} sent${failed > 0 ? ` and ${failed} failed` : ''}; nothing after ${lastOrigin} was sent.`;
  // A send that timed out may have been stored.
  throw failure(
    firstError.reason,
    sent === 0 && failed > 0 ? 'No message was acknowledged.' : summary,
    firstError.origin,
  );
}

/** Adds a summary of what was sent to an error, and keeps its exit code. */
export function failure(reason: unknown, summary: string, origin?: string): CliError {
  const { text, exitCode } = describeFailure(reason);
  return new CliError(`${origin === undefined ? '' : `${origin}: `}${text}\n${summary}`, { cause: reason, exitCode });
}

function count(messages: number): string {
  return messages === 1 ? '1 message was' : `${messages} messages were`;
}
