import { createHmac, timingSafeEqual } from 'node:crypto';
import type { LinkSecret } from './link-secret.js';

const LOCAL_HOST = /^((.+\.)?localhost|127(\.\d+){3}|0\.0\.0\.0|\[::1?\])$/i;

export function isLocalUrl(url: string): boolean {
  return URL.canParse(url) && LOCAL_HOST.test(new URL(url).hostname);
}

/**
 * Creates and verifies signed unsubscribe links, which work only for their own address. They are stateless and never
 * expire.
 */
export class UnsubscribeLinks {
  constructor(
    private readonly publicUrl: string,
    private readonly secret: Pick<LinkSecret, 'value'>,
  ) {}

  /** Why readers could not use the links. */
  get warnings(): string[] {
    if (!isLocalUrl(this.publicUrl)) return [];
    return [`unsubscribe links point to ${this.publicUrl}, which readers cannot reach; set EMAIL_PUBLIC_URL`];
  }

  create(address: string): string {
    const url = new URL(this.publicUrl);
    url.pathname = url.pathname.replace(/\/?$/, '/unsubscribe'); // A proxy may serve the routes under a path.
    url.searchParams.set('address', address.toLowerCase());
    url.searchParams.set('signature', this.#signature(address).toString('base64url'));
    return url.href;
  }

  isValid(address: string, signature: string): boolean {
    const [expected, actual] = [this.#signature(address), Buffer.from(signature, 'base64url')];
    return expected.byteLength === actual.byteLength && timingSafeEqual(expected, actual);
  }

  #signature(address: string): Buffer {
    return createHmac('sha256', this.secret.value).update(`unsubscribe ${address.toLowerCase()}`).digest();
  }
}
