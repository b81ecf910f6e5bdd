import type { FastifyAdapter } from '@nestjs/platform-fastify';
import { tooLarge } from './attachments.dto.js';

/** The routes that accept attachments. */
const ROUTES = ['/emails', '/newsletters'];
/** The allowance for the rest of the body. */
const MAX_OTHER_BYTES = 1_048_576;

/**
 * Raises the body limit of the routes that accept attachments. Other routes keep Fastify's 1 MiB. Call it before Nest
 * registers its routes.
 */
export function allowLargeBodies(http: FastifyAdapter, maxAttachmentBytes: number): void {
  const bodyLimit = Math.ceil((maxAttachmentBytes * 4) / 3) + MAX_OTHER_BYTES; // Base64 adds a third.
  http.getInstance().addHook('onRoute', (route) => {
    if (!ROUTES.includes(route.url)) return;
    route.bodyLimit = bodyLimit;
    // Fastify would reject the request too, but its error does not mention the attachment limit.
    route.onRequest = ({ headers }, _reply, done) => {
      const bytes = Number(headers['content-length'] ?? 0);
      done(bytes > bodyLimit ? tooLarge(`the request has ${bytes} bytes`, maxAttachmentBytes) : undefined);
    };
  });
}
