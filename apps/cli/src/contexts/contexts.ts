import { resolve } from 'node:path';
import { readTextLines } from '@trunkline/platform';
import {
  type BrokerContext,
  type Contexts,
  MECHANISMS,
  contextFile,
  readContexts,
  writeContexts,
} from '../core/context-file.js';
import { Fault, UsageFault } from '../core/fault.js';
import type { Host } from '../core/host.js';
import type { Session } from '../core/session.js';
import { brokerList } from '../core/target.js';
import { contextsTable, shownContexts } from './show.js';

export async function list({ print, host }: Session): Promise<void> {
  const shown = shownContexts(await readContexts(contextFile(host.env)));
  print.result(shown, () => contextsTable(shown));
}

export interface SetOptions {
  readonly tls?: boolean;
  readonly ca?: string;
  readonly username?: string;
  readonly passwordStdin?: boolean;
  readonly mechanism: (typeof MECHANISMS)[number];
}

export async function set(session: Session, name: string, given: SetOptions): Promise<void> {
  const brokers = brokerList(session.options.brokers ?? '');
  const { tls, ca, username, passwordStdin, mechanism } = given;
  if (brokers.length === 0) throw new UsageFault('say which brokers: --brokers host:port,host:port');
  if ((username === undefined) !== (passwordStdin === undefined)) {
    throw new UsageFault('--username and --password-stdin belong together: trunkline context set ... < file');
  }
  const context: BrokerContext = {
    brokers,
    ...((tls === true || ca !== undefined) && { tls: ca === undefined ? {} : { ca: resolve(ca) } }),
    ...(username !== undefined && { sasl: { mechanism, username, password: await readPassword(session.host) } }),
  };
  await change(session.host, ({ current, contexts }) => ({
    current: current ?? name,
    contexts: { ...contexts, [name]: context },
  }));
  session.print.result({ set: name }, () => `context ${name} is set`);
}

export async function use({ print, host }: Session, name: string): Promise<void> {
  await change(host, ({ contexts }) => ({ current: known(contexts, name), contexts }));
  print.result({ current: name }, () => `context ${name} is the current one`);
}

export async function remove(session: Session, name: string): Promise<void> {
  await change(session.host, ({ current, contexts }) => {
    const { [known(contexts, name)]: _gone, ...others } = contexts;
    return { ...(current !== undefined && current !== name && { current }), contexts: others };
  });
  session.print.result({ deleted: name }, () => `context ${name} is forgotten`);
}

async function change(host: Host, how: (before: Contexts) => Contexts): Promise<void> {
  const path = contextFile(host.env);
  await writeContexts(path, how(await readContexts(path)));
}

function known(contexts: Contexts['contexts'], name: string): string {
  if (Object.hasOwn(contexts, name)) return name;
  throw new Fault(`there is no context ${name}; "trunkline context list" shows those that are there`);
}

async function readPassword({ stdin }: Host): Promise<string> {
  for await (const { text } of readTextLines(stdin)) return text;
  throw new Fault('standard input has no password; try: trunkline context set ... --password-stdin < file');
}
