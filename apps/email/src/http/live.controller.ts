import { readFileSync } from 'node:fs';
import { Controller, Get, Header, Inject, type MessageEvent, Req, Sse } from '@nestjs/common';
import { ApiExcludeController } from '@nestjs/swagger';
import type { FastifyRequest } from 'fastify';
import { type Observable, map } from 'rxjs';
import { EMAIL_CONFIG } from '../config.js';
import type { EmailConfig } from '../config.js';
import { LiveStatusReader } from '../mail/live-status.js';

const SCRIPTS = ['page.js', 'newsletters.js', 'helpers.js'];

const file = (name: string): string => readFileSync(new URL(`../../page/${name}`, import.meta.url), 'utf8');

/** Serves the live status page at `/` and its event stream. */
@ApiExcludeController()
@Controller()
export class LiveController {
  readonly #page: string;
  readonly #scripts = new Map<string | undefined, string>(SCRIPTS.map((name) => [`/${name}`, file(name)]));

  constructor(
    private readonly status: LiveStatusReader,
    @Inject(EMAIL_CONFIG) { pageHeader }: EmailConfig,
  ) {
    this.#page = file('index.html').replace('<!-- header -->', () => pageHeader);
  }

  @Get()
  @Header('content-type', 'text/html; charset=utf-8')
  @Header(
    'content-security-policy',
    "default-src 'none'; style-src 'unsafe-inline'; script-src 'self'; connect-src 'self'; frame-ancestors 'none'",
  )
  page(): string {
    return this.#page;
  }

  @Get(SCRIPTS)
  @Header('content-type', 'text/javascript; charset=utf-8')
  script(@Req() { routeOptions }: FastifyRequest): string | undefined {
    return this.#scripts.get(routeOptions.url);
  }

  @Sse('live')
  live(): Observable<MessageEvent> {
    return this.status.updates.pipe(map((data) => ({ data })));
  }
}
