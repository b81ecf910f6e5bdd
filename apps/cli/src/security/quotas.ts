import type { QuotaEntity } from '@trunkline/kafka-client';
import { UsageError } from '../core/errors.js';
import type { Session } from '../core/session.js';

export interface AlterOptions {
  readonly user?: string;
  readonly defaultUser?: boolean;
  readonly clientId?: string;
  readonly defaultClientId?: boolean;
  readonly ip?: string;
  readonly defaultIp?: boolean;
  readonly set?: Readonly<Record<string, string>>;
  readonly unset?: readonly string[];
}

export async function list(session: Session): Promise<void> {
  const described = await (await session.admin()).clientQuotas.describe();
  const quotas = described.map(({ entity, values }) => ({ entity, values: Object.fromEntries(values) }));
  const nameOf = (name: string | null | undefined): string | undefined => (name === null ? '(default)' : name);
  session.print.result(quotas, () => ({
    head: ['user', 'client id', 'ip', 'quota', 'value'],
    rows: described.flatMap(({ entity, values }) =>
      [...values].map((quota) => [nameOf(entity['user']), nameOf(entity['client-id']), nameOf(entity['ip']), ...quota]),
    ),
    empty: 'no quotas',
  }));
}

export async function alter(session: Session, options: AlterOptions): Promise<void> {
  const entity = entityOf(options);
  const remove = options.unset ?? [];
  const values = Object.entries(options.set ?? {}).map(([name, text]) => [name, positiveNumber(name, text)] as const);
  if (values.length + remove.length === 0) throw new UsageError('nothing to change; pass --set or --unset');
  const change = { entity, set: Object.fromEntries(values), remove };
  (await (await session.admin()).clientQuotas.alter([change])).check();
  session.print.result({ altered: change }, () => 'quotas changed');
}

function entityOf({ user, defaultUser, clientId, defaultClientId, ip, defaultIp }: AlterOptions): QuotaEntity {
  const entity = {
    ...((user !== undefined || defaultUser === true) && { user: user ?? null }),
    ...((clientId !== undefined || defaultClientId === true) && { 'client-id': clientId ?? null }),
    ...((ip !== undefined || defaultIp === true) && { ip: ip ?? null }),
  };
  if (Object.keys(entity).length > 0) return entity;
  throw new UsageError('pass --user, --default-user, --client-id, --default-client-id, --ip or --default-ip');
}

function positiveNumber(name: string, text: string): number {
  if (/^\d{1,15}(\.\d+)?$/.test(text) && Number(text) > 0) return Number(text);
  throw new UsageError(`${name} must be a positive number, got "${text}"`);
}
