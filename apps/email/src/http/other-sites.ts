import { ForbiddenException } from '@nestjs/common';
import type { FastifyAdapter } from '@nestjs/platform-fastify';
import { SiteCheck } from '@trunkline/platform';

/** Readers, the mail provider and monitors reach these routes under any host name. */
const OPEN_ROUTES = /^\/(unsubscribe|bounces|health\/\w+|metrics)$/;
/** Another site may link to these routes. */
const PAGES = ['/', '/docs', '/docs/'];

/** Rejects the requests that another site makes through a user's browser, before their bodies are read. */
export function rejectOtherSites(http: FastifyAdapter, allowedHosts: readonly string[]): void {
  const sites = new SiteCheck('The email service', allowedHosts, 'EMAIL_ALLOWED_HOSTS');
  http.getInstance().addHook('onRequest', ({ headers, routeOptions: { url = '' } }, _reply, done) => {
    if (OPEN_ROUTES.test(url)) return done();
    const error = sites.hostError(headers) ?? (PAGES.includes(url) ? undefined : sites.originError(headers));
    done(error === undefined ? undefined : new ForbiddenException(error));
  });
}
