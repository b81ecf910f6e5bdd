import { ForbiddenException } from '@nestjs/common';
import type { FastifyAdapter } from '@nestjs/platform-fastify';
import { SiteCheck } from '@trunkline/platform';

/** Monitors reach these routes under any host name. */
const OPEN_ROUTES = /^\/(health\/\w+|metrics)$/;
/** Another site may link to these routes. The e-mail about a query links to its rows. */
const PAGES = ['/', '/docs', '/docs/', '/queries/:id/rows'];

/** Rejects the requests that another site makes through a user's browser, before their bodies are read. */
export function rejectOtherSites(http: FastifyAdapter, allowedHosts: readonly string[]): void {
  const sites = new SiteCheck('The query service', allowedHosts, 'QUERY_ALLOWED_HOSTS');
  http.getInstance().addHook('onRequest', ({ headers, routeOptions: { url = '' } }, _reply, done) => {
    if (OPEN_ROUTES.test(url)) return done();
    const error = sites.hostError(headers) ?? (PAGES.includes(url) ? undefined : sites.originError(headers));
    done(error === undefined ? undefined : new ForbiddenException(error));
  });
}
