import type { TestBroker } from '@trunkline/test-support';

/** A response that takes longer than this counts as a hang. These requests wait only for the disk. */
const RESPONSE_TIMEOUT_MS = 8_000;

/** Resolves with the response, or rejects if it does not arrive in time. */
export async function withTimeout<T>(response: Promise<T>): Promise<T> {
  let timer: NodeJS.Timeout | undefined;
  const timeout = new Promise<never>((_, reject) => {
    timer = setTimeout(
      () => reject(new Error(`the request hangs: no response within ${RESPONSE_TIMEOUT_MS} ms`)),
      RESPONSE_TIMEOUT_MS,
    );
  });
  try {
    return await Promise.race([response, timeout]);
  } finally {
    clearTimeout(timer);
  }
}

/** Returns the port of a broker that listens on TCP. */
export function portOf({ broker }: TestBroker): number {
  const address = broker.addresses[0]?.address;
  if (address === undefined || !('port' in address)) throw new Error('the broker does not listen on a port');
  return address.port;
}
