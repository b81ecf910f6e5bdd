import { createHmac } from 'node:crypto';
import { readdirSync } from 'node:fs';
import type { Project, RunningProgram } from '../project.js';
import { compileRecipes, installRecipes } from '../recipes.js';

const PACKAGES = [
  '@mikro-orm/core@7.2.16',
  '@mikro-orm/nestjs@7.1.0',
  '@mikro-orm/postgresql@7.2.16',
  '@nestjs/common@12.8.0',
  '@nestjs/core@12.8.0',
  '@nestjs/jwt@12.0.5',
  '@nestjs/platform-express@12.8.0',
  '@nestjs/throttler@6.8.0',
  '@nestjs/typeorm@12.0.3',
  '@opentelemetry/api@1.10.0',
  '@opentelemetry/context-async-hooks@3.1.2',
  '@opentelemetry/core@3.2.0',
  '@opentelemetry/exporter-trace-otlp-http@0.302.0',
  '@opentelemetry/instrumentation@0.302.0',
  '@opentelemetry/instrumentation-http@0.302.0',
  '@opentelemetry/instrumentation-ioredis@0.74.1',
  '@opentelemetry/instrumentation-pg@0.79.1',
  '@opentelemetry/sdk-trace@3.1.2',
  '@sentry/nestjs@11.21.0',
  'class-transformer@0.5.1',
  'class-validator@0.15.1',
  'ioredis@5.11.1',
  'nestjs-pino@5.3.2',
  'pg@8.23.1',
  'pino@10.4.0',
  'pino-http@11.0.0',
  'reflect-metadata@0.2.2',
  'rxjs@7.8.2',
  'typeorm@1.1.4',
  'typeorm-transactional@0.5.0',
];
const JWT_SECRET = 'only for this test';

export interface LogLine {
  readonly level: number;
  readonly msg: string;
  readonly traceId?: string;
  readonly user?: string;
  /** Set in the context of an HTTP request. */
  readonly req?: object;
  readonly messageId?: string;
  readonly customer?: string;
  readonly pattern?: string;
  readonly orders?: readonly { readonly customer: string }[];
  readonly entityManager?: number;
}

/** Installs and compiles test/examples/recipes/existing-app. */
export async function installShop(project: Project): Promise<void> {
  const names = readdirSync(new URL('../../examples/recipes/existing-app', import.meta.url));
  await installRecipes(
    project,
    PACKAGES,
    names.map((name) => `existing-app/${name}`),
  );
  await compileRecipes(project);
}

/** One process of that application. */
export class Shop {
  private constructor(
    readonly program: RunningProgram,
    readonly url: string,
  ) {}

  static async start(project: Project, env: NodeJS.ProcessEnv): Promise<Shop> {
    const args = ['--import', './dist/existing-app/instrument.js', 'dist/existing-app/main.js'];
    const program = project.start('node', args, { ...env, JWT_SECRET });
    const [, url] = await program.printed(/listening on (http[^"]+)"/);
    return new Shop(program, url!);
  }

  /** Output that bypasses pino counts as a warning. */
  get lines(): LogLine[] {
    const complete = this.program.output().split('\n').slice(0, -1);
    return complete.map((line) => (line.startsWith('{') ? JSON.parse(line) : { level: 40, msg: line }));
  }

  async post(path: string, user: string, body: object = {}): Promise<unknown> {
    const headers = { authorization: `Bearer ${tokenOf(user)}`, 'content-type': 'application/json' };
    const response = await fetch(`${this.url}/${path}`, { method: 'POST', headers, body: JSON.stringify(body) });
    return await response.json();
  }
}

function tokenOf(sub: string): string {
  const signed = [{ alg: 'HS256' }, { sub }]
    .map((part) => Buffer.from(JSON.stringify(part)).toString('base64url'))
    .join('.');
  return `${signed}.${createHmac('sha256', JWT_SECRET).update(signed).digest('base64url')}`;
}
