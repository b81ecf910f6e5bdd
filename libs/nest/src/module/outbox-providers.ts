import type { DynamicModule, Provider } from '@nestjs/common';
import { Bus } from '@trunkline/bus';
import { OUTBOX_TOKENS } from '@trunkline/bus/engine';
import { busInternals, isStubBus } from '@trunkline/bus/internal';
import { conditionalProviders } from './conditional-providers.js';
import type { busToken } from './tokens.js';

/**
 * Provides the classes of the `outbox` option, such as `PostgresInbox`, if their library is loaded.
 *
 * `forRootAsync` must declare its providers before it knows the options. Without the option, their values are undefined,
 * unless `conditionalProviders` can remove them.
 */
export function outboxProviders(bus: ReturnType<typeof busToken>): {
  readonly imports: Promise<DynamicModule>[];
  readonly providers: Provider[];
} {
  if (OUTBOX_TOKENS.size === 0) return { imports: [], providers: [] };
  const providers = [...OUTBOX_TOKENS].map((token) => ({
    provide: token,
    inject: [bus],
    useFactory: (created: unknown): object | undefined =>
      created instanceof Bus && !isStubBus(created)
        ? busInternals(created).outboxProviders.find((each) => each instanceof token)
        : undefined,
  }));
  return conditionalProviders(bus, providers);
}
