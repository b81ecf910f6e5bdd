import { readFileSync } from 'node:fs';
import { Controller, Get, Header, Inject } from '@nestjs/common';
import { ApiExcludeController } from '@nestjs/swagger';
import { QUERY_CONFIG } from '../config.js';
import type { QueryConfig } from '../config.js';

const file = (name: string): string => readFileSync(new URL(`../../page/${name}`, import.meta.url), 'utf8');

/** Serves the live job page at `/`. */
@ApiExcludeController()
@Controller()
export class PageController {
  readonly #page = file('index.html');
  readonly #script = file('page.js');

  constructor(@Inject(QUERY_CONFIG) private readonly config: QueryConfig) {}

  @Get()
  @Header('content-type', 'text/html; charset=utf-8')
  @Header(
    'content-security-policy',
    "default-src 'none'; style-src 'unsafe-inline'; script-src 'self'; connect-src 'self'; frame-ancestors 'none'",
  )
  page(): string {
    return this.#page.replace('<!-- header -->', () => this.config.pageHeader);
  }

  @Get('page.js')
  @Header('content-type', 'text/javascript; charset=utf-8')
  script(): string {
    return this.#script;
  }
}
