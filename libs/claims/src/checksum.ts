import { webcrypto } from 'node:crypto';

/** Hashes off the event loop, because a large payload takes several milliseconds. */
export async function sha256Of(payload: Uint8Array): Promise<string> {
  // Node also hashes a SharedArrayBuffer, although the type declaration excludes it.
  const digest = await webcrypto.subtle.digest('SHA-256', payload as Uint8Array<ArrayBuffer>);
  return Buffer.from(digest).toString('hex');
}
