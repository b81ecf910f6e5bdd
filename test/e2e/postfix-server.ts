import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  chmodSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  readdirSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { LOCAL_CERTIFICATE, LOCAL_KEY, freePort, until, whyFileMissing } from '@trunkline/test-support';

const MASTER = '/usr/lib/postfix/sbin/master';
const NOBODY = 65_534;
/** Postfix exits after this time even if its test was killed. */
const LIFETIME_SECONDS = 900;

/** The daemons that receive mail and store it. There is no SMTP client among them, so nothing can be relayed. */
const SERVICES = `
cleanup  unix       n - n -   0 cleanup
qmgr     unix       n - n 300 1 qmgr
tlsmgr   unix       - - n -   1 tlsmgr
rewrite  unix       - - n -   - trivial-rewrite
bounce   unix       - - n -   0 bounce
defer    unix       - - n -   0 bounce
trace    unix       - - n -   0 bounce
proxymap unix       - - n -   - proxymap
error    unix       - - n -   - error
retry    unix       - - n -   - error
virtual  unix       - n n -   - virtual
anvil    unix       - - n -   1 anvil
postlog  unix-dgram n - n -   1 postlogd
`;

export const whyNoPostfix = whyFileMissing(MASTER) ?? (process.getuid?.() === 0 ? undefined : 'Postfix needs root');

export interface Postfix {
  readonly port: number;
  /** The PEM file of its self-signed certificate. */
  readonly certificateFile: string;
  /** The delivered e-mails, with their headers. */
  mails(): string[];
  log(): string;
  close(): Promise<void>;
}

/**
 * Starts Debian's Postfix on loopback, with its own configuration and queue. It has the mailboxes `reader-N@list.example`.
 * `settings` are further lines of `main.cf`.
 */
export async function startPostfix(settings: string): Promise<Postfix> {
  const [root, port] = [mkdtempSync(join(tmpdir(), 'trunkline-postfix-')), await freePort()];
  const path = (name: string): string => join(root, name);
  chmodSync(root, 0o755);
  for (const name of ['config', 'queue', 'mail']) mkdirSync(path(name));
  chmodSync(path('mail'), 0o777);
  writeFileSync(path('certificate.pem'), LOCAL_CERTIFICATE);
  writeFileSync(path('key.pem'), LOCAL_KEY);
  writeFileSync(path('config/master.cf'), `127.0.0.1:${port} inet n - n - - smtpd${SERVICES}`);
  writeFileSync(path('config/main.cf'), `${mainSettings(root)}\n${settings}\n`);
  execFileSync('/usr/sbin/postfix', ['-c', path('config'), 'check']); // It creates the queue's directories.
  const master = spawn(MASTER, ['-c', path('config'), '-e', String(LIFETIME_SECONDS)], { stdio: 'ignore' });
  const exited = once(master, 'exit');
  const log = (): string => (existsSync(path('log')) ? readFileSync(path('log'), 'utf8') : '');
  await until('Postfix has started', () => log().includes('daemon started') || master.exitCode !== null, 60_000);
  if (master.exitCode !== null) throw new Error(`Postfix has exited:\n${log()}`);
  const maildir = path('mail/readers/new');
  return {
    port,
    certificateFile: path('certificate.pem'),
    mails: () =>
      (existsSync(maildir) ? readdirSync(maildir) : []).map((name) => readFileSync(join(maildir, name), 'utf8')),
    log,
    async close() {
      master.kill();
      await exited;
      rmSync(root, { recursive: true, force: true, maxRetries: 5 });
    },
  };
}

function mainSettings(root: string): string {
  return `
compatibility_level = 3.6
queue_directory = ${root}/queue
data_directory = ${root}/data
maillog_file = ${root}/log
maillog_file_prefixes = ${root}
myhostname = mail.list.example
inet_interfaces = loopback-only
inet_protocols = ipv4
mydestination =
alias_maps =
smtpd_peername_lookup = no
smtpd_relay_restrictions = reject_unauth_destination
default_transport = error:this server relays nowhere
relay_transport = $default_transport
smtpd_tls_security_level = may
smtpd_tls_chain_files = ${root}/key.pem, ${root}/certificate.pem
virtual_mailbox_domains = list.example
virtual_mailbox_base = ${root}/mail
virtual_mailbox_maps = regexp:{ { /^reader-[0-9]+@list\\.example/ readers/ } }
virtual_uid_maps = static:${NOBODY}
virtual_gid_maps = static:${NOBODY}`;
}
