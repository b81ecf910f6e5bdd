import type { Redis } from 'ioredis';
import { type Argument, commandParts } from './command-parts.js';
import { ioredis } from './ioredis.js';

/** A smaller argument costs less to copy than to write separately. */
const UNCOPIED_FROM_BYTES = 4_096;

let Command: ReturnType<typeof ioredis>['Command'] | undefined;

export function isWorthNotCopying(argument: unknown): boolean {
  return argument instanceof Buffer && argument.length >= UNCOPIED_FROM_BYTES;
}

/**
 * Like `client.call`, which copies the whole command into a new buffer. Here the socket gets the Buffers among the
 * arguments themselves, so they must not change until Redis has responded, and never after a rejection.
 */
export function callUncopied(client: Redis, name: string, args: readonly Argument[]): Promise<unknown> {
  Command ??= ioredis().Command;
  const command = new Command(name, [...args], { replyEncoding: 'utf8' });
  const { stream } = client;
  // ioredis calls this only when it writes the command to the socket, and then writes the returned rest.
  command.toWritable = (): string | Buffer => {
    const parts = commandParts(name, args);
    const rest = parts.pop()!;
    for (const part of parts) client.stream.write(part);
    return rest;
  };
  stream.cork();
  try {
    return client.sendCommand(command) as Promise<unknown>;
  } finally {
    stream.uncork();
  }
}
