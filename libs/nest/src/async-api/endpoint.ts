import { Logger, type OnModuleInit } from '@nestjs/common';
import type { HttpAdapterHost } from '@nestjs/core';
import { type AsyncApiDocument, type Bus, asyncApi } from '@trunkline/bus';
import { hasRole } from '@trunkline/kernel';
import { misuse } from '../errors.js';
import type { AsyncApiPage, TrunklineModuleOptions } from '../module/module-options.js';
import { pageOf } from './page.js';

interface Request {
  readonly url: string;
  readonly headers: Readonly<Record<string, string | string[] | undefined>>;
}

/**
 * Serves the AsyncAPI document of a bus on the application's HTTP server if the `asyncApi` option is set. As with
 * Nest's Swagger module, the routes are added to the HTTP adapter directly, so guards and interceptors do not run for
 * them.
 */
export class AsyncApiEndpoint implements OnModuleInit {
  constructor(
    private readonly bus: Bus,
    private readonly options: TrunklineModuleOptions,
    private readonly host: HttpAdapterHost,
  ) {}

  /** At this point Nest has registered its routes, but not yet its handler for unknown routes. */
  onModuleInit(): void {
    const { asyncApi: requested } = this.options;
    if (requested === undefined) return;
    const path = checkedPath(requested.path);
    const server = this.host.httpAdapter as HttpAdapterHost['httpAdapter'] | null | undefined;
    if (server === undefined || server === null) {
      return new Logger('Trunkline').log(
        `asyncApi: ${path} is not served, because this application has no HTTP server`,
      );
    }
    const respond = (response: unknown, type: string, body: string): void => {
      server.setHeader(response, 'content-type', `${type}; charset=utf-8`);
      server.reply(response, body, 200);
    };
    const json = (response: unknown): void =>
      respond(response, 'application/json', JSON.stringify(this.#document(requested)));
    const jsonName = `${path.slice(path.lastIndexOf('/') + 1)}.json`; // A relative link also works behind a proxy that adds a prefix.
    server.get(`${path}.json`, (_request: Request, response: unknown) => json(response));
    server.get(path, ({ url, headers }: Request, response: unknown) => {
      server.setHeader(response, 'vary', 'accept');
      if (wantsJson(headers['accept'])) return json(response);
      // Express also serves /asyncapi/, where relative links resolve one level deeper.
      const folder = /^[^?]*\/(\?|$)/.test(url) ? '../' : '';
      respond(response, 'text/html', pageOf(this.#document(requested), `${folder}${jsonName}`));
    });
  }

  /** Built for each request, because an undeclared contract becomes known only when its first message is sent. */
  #document({ title = this.bus.service, version = '1.0.0', description }: AsyncApiPage): AsyncApiDocument {
    const { channelNames, groupService = this.options.service } = this.options;
    const service = (channelNames?.prefix ?? '') + groupService;
    const isTick = (name: string): boolean => name.startsWith(`${service}.`) && hasRole(name, 'schedule');
    const contracts = this.bus.contracts.filter(({ name }) => !isTick(name));
    const handled = this.bus.health().lanes.map(({ channel }) => channel);
    return asyncApi({ title, version, contracts, handled, ...(description !== undefined && { description }) });
  }
}

function wantsJson(accept: string | string[] | undefined): boolean {
  const requested = String(accept ?? '');
  return requested.includes('json') && !requested.includes('text/html');
}

function checkedPath(path: string): string {
  if (/^(\/[\w.~-]+)+$/.test(path)) return path;
  throw misuse(`asyncApi: path must look like /asyncapi, without a trailing slash, got "${path}"`);
}
