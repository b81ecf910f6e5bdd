import type { IncomingMessage, ServerResponse } from 'node:http';
import type { OnModuleDestroy, OnModuleInit } from '@nestjs/common';
import type { ApplicationConfig, HttpAdapterHost, ModuleRef } from '@nestjs/core';
import type { Bus } from '@trunkline/bus';
import { busToken, nestLogger, registriesFor } from '@trunkline/nest';
import { randomToken } from '../http/access.js';
import { ConsoleHandler } from '../http/handler.js';
import { developmentToken } from './development-token.js';
import type { TrunklineConsoleOptions } from './options.js';

/** Where a console is mounted, and whether it has guards or decorators of its own. */
export interface Mount {
  readonly path: string;
  readonly hasGuards: boolean;
  readonly hasDecorators: boolean;
}

/** Runs a console for the lifetime of a Nest application. */
export class MountedConsole implements OnModuleInit, OnModuleDestroy {
  readonly #logger = nestLogger('TrunklineConsole');
  #handler: ConsoleHandler | undefined;

  constructor(
    private readonly mount: Mount,
    private readonly options: TrunklineConsoleOptions,
    private readonly modules: ModuleRef,
    private readonly config: ApplicationConfig,
    private readonly http: HttpAdapterHost,
  ) {}

  /** Nest has just bound the routes to the global guards, so a guard that is added later does not count. */
  onModuleInit(): void {
    const { readOnly, redact, allowedHosts, pageDirectory, metrics = false } = this.options;
    // The same modules may also run as a worker without an HTTP server. The console then serves no page, and is needed
    // only for its metrics.
    const isServed = Boolean(this.http.httpAdapter);
    if (!isServed && metrics === false) return;
    const bus = this.modules.get<Bus>(busToken(this.options.bus), { strict: false });
    if (typeof bus?.connection?.sharedTopicPrefix !== 'string') return; // A test has replaced the bus with a mock.
    this.#handler = new ConsoleHandler({
      ...bus.connection,
      bus: bus.withoutChannelNames(),
      logger: this.#logger,
      target: `${bus.service} on ${bus.connection.engine.name}`,
      token: isServed ? this.#token(bus.service) : randomToken(),
      registries: registriesFor(metrics),
      readOnly,
      redact,
      allowedHosts,
      pageDirectory,
    });
  }

  /** Ends the open streams, which would keep the HTTP server from closing. */
  onModuleDestroy(): void {
    this.#handler?.close();
  }

  handle(request: IncomingMessage, response: ServerResponse, mountPath: string, parsedBody: unknown): void {
    if (this.#handler === undefined) response.writeHead(503).end();
    else void this.#handler.handle(request, response, mountPath, parsedBody);
  }

  #token(service: string): string | false {
    const { token } = this.options;
    return token === true ? this.#generateToken(service) : (token ?? this.#defaultToken(service));
  }

  #defaultToken(service: string): string | false {
    // A mark such as Public() can turn off any guard, including the console's own.
    if (this.mount.hasGuards && !this.mount.hasDecorators) return false;
    if ('token' in this.options) return this.#generateToken(service, 'The token option has no value');
    if (this.mount.hasDecorators) return this.#generateToken(service);
    const deprecation = 'Mounting the console without the token or guards option is deprecated';
    const guards = this.#globalGuards();
    if (guards.length === 0) return this.#generateToken(service, `${deprecation}; set token: true`);
    this.#logger.error(
      `Everyone who passes ${guards.join(' and ')} can use the console, which shows every payload and controls every queue. ` +
        `A role guard admits everyone, because the console names no role. A login guard admits every customer. ${deprecation}. ` +
        'Set token: true or guards: [YourAdminGuard], or token: false if the global guards admit only operators.',
    );
    return false;
  }

  /** Logs the login link, as part of the warning if there is one. */
  #generateToken(service: string, warning?: string): string {
    const path = `/${this.config.getGlobalPrefix()}/${this.mount.path}/`.replaceAll(/\/+/g, '/');
    const isKept = this.options.keepToken === true;
    const token = isKept ? developmentToken(JSON.stringify([process.cwd(), service, path])) : randomToken();
    const hint = isKept ? '' : ' (set keepToken to stay logged in across restarts)';
    const login = `The console requires a generated token${hint}. Log in at ${path}?token=${token}`;
    if (warning === undefined) this.#logger.info(login);
    else this.#logger.warn(`${warning}. ${login}`);
    return token;
  }

  /** The names of the global guards, except those of `@nestjs/throttler`, which do not authenticate. */
  #globalGuards(): string[] {
    const types: readonly unknown[] = [
      ...this.config.getGlobalGuards().map((guard) => guard.constructor),
      ...this.config.getGlobalRequestGuards().map(({ metatype }) => metatype),
    ];
    return types.filter((type) => !isThrottler(type)).map((type) => nameOf(type) || 'a global guard');
  }
}

function nameOf(type: unknown): string {
  return typeof type === 'function' && type !== Object ? type.name : '';
}

function isThrottler(type: unknown): boolean {
  return typeof type === 'function' && (type.name === 'ThrottlerGuard' || isThrottler(Object.getPrototypeOf(type)));
}
