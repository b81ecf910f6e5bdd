import { createHmac, timingSafeEqual } from 'node:crypto';

/**
 * Creates and verifies signed unsubscribe links, which work only for their own address. They are stateless and never
 * expire.
 */
export class UnsubscribeLinks {
  constructor(
    private readonly publicUrl: string,
    private readonly secret: string,
  ) {}

  create(address: string): string {
    const url = new URL('/unsubscribe', this.publicUrl);
    url.searchParams.set('address', address.toLowerCase());
    url.searchParams.set('signature', this.#signature(address).toString('base64url'));
    return url.href;
  }

  isValid(address: string, signature: string): boolean {
    const [expected, actual] = [this.#signature(address), Buffer.from(signature, 'base64url')];
    return expected.byteLength === actual.byteLength && timingSafeEqual(expected, actual);
  }

  #signature(address: string): Buffer {
    return createHmac('sha256', this.secret).update(`unsubscribe ${address.toLowerCase()}`).digest();
  }
}
