import type { Admin, ScramMechanism } from '@trunkline/kafka-client';
import { CliError } from '../core/errors.js';
import { readPassword } from '../core/password.js';
import type { Session } from '../core/session.js';
import { escapeControls } from '../core/table.js';

interface Credential {
  readonly mechanism: ScramMechanism;
  readonly iterations?: number;
}

export async function list(session: Session): Promise<void> {
  const described = (await (await session.admin()).scram.describe()).check();
  const users = described.keys().flatMap((user) => described.value(user).map((each) => ({ user, ...each })));
  session.print.result(users, () => ({
    head: ['user', 'mechanism', 'iterations'],
    rows: users.map(({ user, mechanism, iterations }) => [user, mechanism, iterations]),
    empty: 'no SCRAM users',
  }));
}

/** Without a mechanism, every credential of the user changes, so that the old password stops working. */
export async function set(session: Session, user: string, options: Partial<Credential>): Promise<void> {
  const password = await readPassword(session.host, 'users set');
  const admin = await session.admin();
  const existing = await credentialsOf(admin, user, options.mechanism);
  const credentials: readonly Credential[] =
    existing.length > 0 ? existing : [{ mechanism: options.mechanism ?? 'SCRAM-SHA-512' }];
  const iterations = options.iterations === undefined ? {} : { iterations: options.iterations };
  // A request may name each user only once.
  for (const credential of credentials) {
    (await admin.scram.alter({ set: [{ user, password, ...credential, ...iterations }] })).check();
  }
  const mechanisms = credentials.map(({ mechanism }) => mechanism);
  session.print.result({ set: user, mechanisms }, () => `saved ${escapeControls(user)}: ${mechanisms.join(', ')}`);
}

export async function remove(session: Session, user: string, options: Partial<Credential>): Promise<void> {
  const admin = await session.admin();
  const name = escapeControls(user);
  const credentials = await credentialsOf(admin, user, options.mechanism);
  if (credentials.length === 0) {
    throw new CliError(`${name} has no ${options.mechanism ?? 'SCRAM'} credential; see "trunkline users list"`);
  }
  await session.confirm(`delete the credentials of ${name}`);
  for (const { mechanism } of credentials) (await admin.scram.alter({ remove: [{ user, mechanism }] })).check();
  session.print.result({ deleted: user }, () => `deleted: ${name}`);
  session.print.note(
    `on Apache Kafka, open connections of ${name} keep working until connections.max.reauth.ms has passed, if it is set; to stop them now, remove the user's ACLs or restart the brokers`,
  );
}

async function credentialsOf(admin: Admin, user: string, only: ScramMechanism | undefined): Promise<Credential[]> {
  const described = await admin.scram.describe([user]);
  if (described.get(user)?.error?.is('RESOURCE_NOT_FOUND') === true) return [];
  return described
    .value(user)
    .flatMap(({ mechanism, iterations }) =>
      mechanism === 'unknown' || mechanism !== (only ?? mechanism) ? [] : [{ mechanism, iterations }],
    );
}
