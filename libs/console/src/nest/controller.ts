import type { IncomingMessage, ServerResponse } from 'node:http';
import { All, Controller, Inject, Req, Res, SetMetadata, type Type, UseGuards, VERSION_NEUTRAL } from '@nestjs/common';
import type { AbstractHttpAdapter } from '@nestjs/core';
import { TrunklineError } from '@trunkline/bus';
import { MountedConsole } from './mounted-console.js';
import type { TrunklineConsoleMount } from './options.js';

/** Express extends Node's request and response, and Fastify wraps them. */
type PlatformRequest = { readonly body?: unknown } & (
  | (IncomingMessage & { readonly route: { readonly path: string } })
  | { readonly raw: IncomingMessage; readonly routeOptions: { readonly url: string } }
);
type PlatformResponse = ServerResponse | { readonly raw: ServerResponse; hijack(): void };

export interface ConsoleController {
  readonly type: Type;
  /** Declares the routes. The HTTP platforms have no wildcard syntax in common. */
  declareRoutes(adapter: AbstractHttpAdapter): void;
}

/** The console is served by a controller, so that the application's middleware and guards run first. */
export function createController(
  path: string,
  guards: NonNullable<TrunklineConsoleMount['guards']>,
  decorators: TrunklineConsoleMount['decorators'] = [],
): ConsoleController {
  @Controller({ path, version: VERSION_NEUTRAL })
  @UseGuards(...guards)
  @SetMetadata('swagger/apiExcludeController', [true])
  class TrunklineConsoleController {
    constructor(@Inject(MountedConsole) private readonly mounted: MountedConsole) {}

    /** It does not wait for the response, so an interceptor's timeout cannot end a stream. */
    serve(@Req() request: PlatformRequest, @Res() response: PlatformResponse): void {
      if ('hijack' in response) response.hijack();
      const [raw, route] =
        'routeOptions' in request ? [request.raw, request.routeOptions.url] : [request, request.route.path];
      this.mounted.handle(raw, 'hijack' in response ? response.raw : response, mountPathOf(raw, route), request.body);
    }
  }
  const { prototype } = TrunklineConsoleController;
  const method = Object.getOwnPropertyDescriptor(prototype, 'serve')!;
  for (const [index, decorator] of decorators.entries()) {
    try {
      const result = (decorator as ClassDecorator)(TrunklineConsoleController);
      // A factory that was not called would leave the console without its mark.
      if (typeof result === 'function' && result !== TrunklineConsoleController)
        throw new Error('it returned a function');
      const marked = (decorator as MethodDecorator)(prototype, 'serve', method) ?? method;
      // A wrapper would hide the other marks from the guards, and ignoring it could skip a check.
      if ((marked.value ?? method.value) !== Reflect.get(prototype, 'serve')) throw new Error('it replaced the method');
    } catch (cause) {
      const rule = 'must be a decorator that only marks classes and methods, such as Public(); put checks in guards';
      throw new TrunklineError('MISUSE', `TrunklineConsoleModule: decorators[${index}] ${rule}`, { cause });
    }
  }
  return {
    type: TrunklineConsoleController,
    declareRoutes(adapter) {
      const decorate = All(['/', wildcardOf(adapter)]);
      decorate(prototype, 'serve', method);
    },
  };
}

/** Express 5 requires a named wildcard. Express 4, which Nest 10 uses, has none, and only it has `lazyrouter`. */
function wildcardOf(adapter: AbstractHttpAdapter): string {
  return adapter.getType() === 'fastify' || 'lazyrouter' in adapter.getInstance<object>() ? '*' : '*path';
}

/** The segments of the request's path that the route matched before its wildcard. They include any global prefix. */
function mountPathOf({ url = '' }: IncomingMessage, route: string): string {
  const depth = route.split('/').filter((segment) => segment !== '' && !segment.startsWith('*')).length;
  return url
    .split('?', 1)[0]!
    .split('/', depth + 1)
    .join('/');
}
