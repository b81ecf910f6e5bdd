import { readFileSync } from 'node:fs';
import { Controller, Get, Header, type MessageEvent, Sse } from '@nestjs/common';
import { ApiExcludeController } from '@nestjs/swagger';
import { type Observable, map } from 'rxjs';
import { LiveStatusReader } from '../mail/live-status.js';

const file = (name: string): string => readFileSync(new URL(`../../page/${name}`, import.meta.url), 'utf8');

/** Serves the live status page at `/` and its event stream. */
@ApiExcludeController()
@Controller()
export class LiveController {
  readonly #page = file('index.html');
  readonly #script = file('page.js');

  constructor(private readonly status: LiveStatusReader) {}

  @Get()
  @Header('content-type', 'text/html; charset=utf-8')
  @Header(
    'content-security-policy',
    "default-src 'none'; style-src 'unsafe-inline'; script-src 'self'; connect-src 'self'",
  )
  page(): string {
    return this.#page;
  }

  @Get('page.js')
  @Header('content-type', 'text/javascript; charset=utf-8')
  script(): string {
    return this.#script;
  }

  @Sse('live')
  live(): Observable<MessageEvent> {
    return this.status.updates.pipe(map((data) => ({ data })));
  }
}
