import type { IncomingMessage, ServerResponse } from 'node:http';
import type { OnModuleDestroy, OnModuleInit } from '@nestjs/common';
import type { ApplicationConfig, HttpAdapterHost, ModuleRef } from '@nestjs/core';
import type { Bus } from '@trunkline/bus';
import { busInternals, isStubBus } from '@trunkline/bus/internal';
import { busToken, nestLogger, registriesFor } from '@trunkline/nest';
import { randomToken } from '../http/access.js';
import { ConsoleHandler } from '../http/handler.js';
import { developmentToken } from './development-token.js';
import type { TrunklineConsoleOptions } from './options.js';

/** Runs a console for the lifetime of a Nest application. */
export class MountedConsole implements OnModuleInit, OnModuleDestroy {
  readonly #logger = nestLogger('TrunklineConsole');
  #handler: ConsoleHandler | undefined;

  constructor(
    private readonly path: string,
    private readonly options: TrunklineConsoleOptions,
    private readonly modules: ModuleRef,
    private readonly config: ApplicationConfig,
    private readonly http: HttpAdapterHost,
  ) {}

  onModuleInit(): void {
    const { readOnly, redact, allowedHosts, pageDirectory, metrics = false } = this.options;
    // The same modules may also run as a worker without an HTTP server. The console then serves no page, and is needed
    // only for its metrics.
    const isServed = Boolean(this.http.httpAdapter);
    if (!isServed && metrics === false) return;
    const bus = this.modules.get<Bus>(busToken(this.options.bus), { strict: false });
    if (isStubBus(bus)) return;
    const { connection, withoutChannelNames } = busInternals(bus);
    this.#handler = new ConsoleHandler({
      ...connection,
      bus: withoutChannelNames(),
      logger: this.#logger,
      target: `${bus.service} on ${connection.engine.name}`,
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
    const { token, keepToken } = this.options;
    return (token === true ? undefined : token) ?? this.#generateToken(service, keepToken === true);
  }

  /** Also logs the login link. */
  #generateToken(service: string, isKept: boolean): string {
    const path = `/${this.config.getGlobalPrefix()}/${this.path}/`.replaceAll(/\/+/g, '/');
    const token = isKept ? developmentToken(JSON.stringify([process.cwd(), service, path])) : randomToken();
    const hint = isKept ? '' : ' (set keepToken to stay logged in across restarts)';
    this.#logger.info(`The console requires a generated token${hint}. Log in at ${path}?token=${token}`);
    return token;
  }
}
