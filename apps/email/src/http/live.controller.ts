import { readFileSync } from 'node:fs';
import { Controller, Get, Header, Inject, type MessageEvent, Sse } from '@nestjs/common';
import { ApiExcludeController } from '@nestjs/swagger';
import { type Observable, map } from 'rxjs';
import { EMAIL_CONFIG } from '../config.js';
import type { EmailConfig } from '../config.js';
import { LiveStatusReader } from '../mail/live-status.js';

const JAVASCRIPT = 'text/javascript; charset=utf-8';

const file = (name: string): string => readFileSync(new URL(`../../page/${name}`, import.meta.url), 'utf8');

/** Serves the live status page at `/` and its event stream. */
@ApiExcludeController()
@Controller()
export class LiveController {
  readonly #page: string;
  readonly #scripts = { page: file('page.js'), newsletters: file('newsletters.js'), helpers: file('helpers.js') };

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

  @Get('page.js')
  @Header('content-type', JAVASCRIPT)
  pageScript(): string {
    return this.#scripts.page;
  }

  @Get('newsletters.js')
  @Header('content-type', JAVASCRIPT)
  newslettersScript(): string {
    return this.#scripts.newsletters;
  }

  @Get('helpers.js')
  @Header('content-type', JAVASCRIPT)
  helpersScript(): string {
    return this.#scripts.helpers;
  }

  @Sse('live')
  live(): Observable<MessageEvent> {
    return this.status.updates.pipe(map((data) => ({ data })));
  }
}
