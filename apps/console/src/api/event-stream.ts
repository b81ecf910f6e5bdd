import { EventSourceParserStream } from 'eventsource-parser/stream';
import type { ErrorBody } from '../../../../libs/console/src/core/api-types.js';
import { ApiError, request } from './client.js';

/** The server sends a heartbeat every 10 seconds, so a longer silence means that the connection is dead. */
const SILENCE_MAX_MS = 35_000;

export interface StreamListener {
  onOpen(): void;
  onValue(value: unknown): void;
}

/**
 * Reads the console's server-sent events until the server ends the stream. Unlike `EventSource`, it reports the status
 * and message of a failure, and does not restart a stream that has finished.
 */
export async function readEventStream(url: string, signal: AbortSignal, listener: StreamListener): Promise<void> {
  const connection = new AbortController();
  let watchdog: number | undefined;
  const watch = (): void => {
    clearTimeout(watchdog);
    watchdog = window.setTimeout(() => connection.abort(), SILENCE_MAX_MS);
  };
  watch();
  try {
    const headers = { accept: 'text/event-stream' };
    const response = await request(url, { headers, signal: AbortSignal.any([signal, connection.signal]) });
    const parser = new EventSourceParserStream({ onComment: watch });
    const reader = response.body!.pipeThrough(new TextDecoderStream()).pipeThrough(parser).getReader();
    listener.onOpen();
    for (let next = await reader.read(); !next.done && !signal.aborted; next = await reader.read()) {
      watch();
      if (next.value.event === 'end') return;
      const value: unknown = JSON.parse(next.value.data);
      if (next.value.event === 'failure') throw new ApiError((value as ErrorBody).status, (value as ErrorBody).message);
      listener.onValue(value);
    }
    throw new ApiError(0, "The connection to the console's server was lost.");
  } finally {
    clearTimeout(watchdog);
    connection.abort();
  }
}
