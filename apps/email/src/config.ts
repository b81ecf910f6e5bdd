import { isIP } from 'node:net';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { isEmail } from 'class-validator';
import parseAddresses from 'nodemailer/lib/addressparser';
import type { PayloadStore } from 'trunkline/claims';
import { z } from 'zod';
import { attachmentStore } from './mail/attachment-store.js';

/** The settings of the email service. They are read from the environment once, at startup. */
export interface EmailConfig {
  /** The address of the HTTP server. */
  readonly host: string;
  readonly port: number;
  /** The host names that the service is reached under, besides `localhost` and IP addresses. */
  readonly allowedHosts: readonly string[];
  /** Bootstrap brokers as `host:port`. If empty, the service uses an embedded broker. */
  readonly brokers: readonly string[];
  /** If set, only the topics are on the brokers, and everything else is on this Redis. */
  readonly redisUrl: string | undefined;
  /** The least that this Redis must offer: the option `durability` of `redis()`. */
  readonly redisDurability: 'always' | 'everysec' | 'none' | undefined;
  /** The data directory of the embedded broker. */
  readonly dataDir: string;
  /** The SMTP server: `smtp://user:password@host:port`, with nodemailer's options as its query. */
  readonly smtpUrl: string;
  /** The sender of every e-mail. */
  readonly from: string;
  /** The number of e-mails that one process sends concurrently. Each needs an SMTP connection. */
  readonly concurrency: number;
  /** The maximum number of e-mails per second that one process sends to one domain. */
  readonly domainPerSecond: number;
  /** Holds attachments until they are sent. All processes must use the same store. */
  readonly attachmentStore: PayloadStore;
  /** The maximum total size of one e-mail's attachments. */
  readonly maxAttachmentBytes: number;
  /** The template directory. */
  readonly templates: string;
  /** The base URL of links in e-mails. Recipients must be able to reach it. */
  readonly publicUrl: string;
  /** Signs the links in e-mails. All processes must use the same secret. Default: one that the bus stores. */
  readonly secret: string | undefined;
  /** The token that `POST /bounces?token=` requires. If empty, that route refuses every request. */
  readonly bouncesToken: string;
  /** The HTML with which the demo links its pages. It is empty if the service runs alone. */
  readonly pageHeader: string;
}

/** Nest's token for the {@link EmailConfig}. */
export const EMAIL_CONFIG = Symbol('EmailConfig');

const DEFAULT_CONCURRENCY = 10;
const MAX_CONCURRENCY = 1_000;
const integer = z.coerce.number().int();

/**
 * Whether a text is a valid SMTP URL. That excludes an unencoded `/`, `?` or `#` in the password, which would turn the
 * rest of the URL into a path, a query or a fragment.
 */
function isSmtpUrl(text: string): boolean {
  if (!/^smtps?:\/\/[^/?#]+\/?(\?[^@=#]*(=[^#]*)?)?$/.test(text) || !URL.canParse(text)) return false;
  const { username, password } = new URL(text);
  return !/%(?![\da-f]{2})/i.test(`${username}:${password}`);
}

function isSender(text: string): boolean {
  const [sender] = parseAddresses(text, { flatten: true });
  return isEmail(sender?.address, { require_tld: false, allow_ip_domain: true });
}

const Environment = z.object({
  EMAIL_HOST: z.string().default('127.0.0.1'),
  EMAIL_PORT: integer.min(0).max(65_535).default(3001),
  EMAIL_ALLOWED_HOSTS: z.string().default(''),
  EMAIL_PUBLIC_URL: z.url('expected a URL such as https://mail.example.com').optional(),
  TRUNKLINE_BROKERS: z.string().default(''),
  TRUNKLINE_REDIS_URL: z.url({ protocol: /^rediss?$/, error: 'expected redis://host:port' }).optional(),
  TRUNKLINE_REDIS_DURABILITY: z.enum(['always', 'everysec', 'none']).optional(),
  EMAIL_DATA_DIR: z.string().default('.trunkline/email'),
  SMTP_URL: z
    .string()
    .refine(
      isSmtpUrl,
      'expected smtp://host:port or smtps://user:password@host:port; percent-encode / ? # and % in the password, as %2F %3F %23 and %25',
    )
    .default('smtp://127.0.0.1:1025'),
  EMAIL_FROM: z
    .string()
    .refine(isSender, 'expected Name <name@example.com>')
    .default('Trunkline Shop <shop@example.com>'),
  EMAIL_CONCURRENCY: integer.min(1).max(MAX_CONCURRENCY).optional(),
  EMAIL_DOMAIN_PER_SECOND: integer.min(1).max(100_000).default(100),
  EMAIL_ATTACHMENTS: z.string().optional(),
  EMAIL_ATTACHMENT_BYTES_MAX: integer.min(0).max(50_000_000).default(10_000_000),
  EMAIL_TEMPLATES: z.string().default(fileURLToPath(new URL('../templates', import.meta.url))),
  EMAIL_SECRET: z.string().optional(),
  EMAIL_BOUNCES_TOKEN: z.string().default(''),
  DEMO_HEADER: z.string().default(''),
});

/** Reads the settings from the environment. An empty variable counts as unset, and the error names each invalid one. */
export function emailConfig(environment: Readonly<Record<string, string | undefined>>): EmailConfig {
  const given = Object.entries(environment).filter(([, value]) => value?.trim());
  const { data: settings, error } = Environment.safeParse(Object.fromEntries(given));
  if (error !== undefined) throw new Error(`invalid settings\n${z.prettifyError(error)}`);
  const { EMAIL_HOST: host, EMAIL_PORT: port, EMAIL_DATA_DIR: dataDir } = settings;
  const ownNames = isIP(host) === 0 ? [host] : [];
  return {
    host,
    port,
    allowedHosts: [...(settings.EMAIL_ALLOWED_HOSTS.match(/[^\s,]+/g) ?? []), ...ownNames],
    brokers: settings.TRUNKLINE_BROKERS.split(',').filter((broker) => broker !== ''),
    redisUrl: settings.TRUNKLINE_REDIS_URL,
    redisDurability: settings.TRUNKLINE_REDIS_DURABILITY,
    dataDir,
    smtpUrl: settings.SMTP_URL,
    from: settings.EMAIL_FROM,
    concurrency: concurrencyOf(settings.EMAIL_CONCURRENCY, settings.SMTP_URL),
    domainPerSecond: settings.EMAIL_DOMAIN_PER_SECOND,
    attachmentStore: attachmentStore(settings.EMAIL_ATTACHMENTS ?? join(dataDir, 'attachments'), environment),
    maxAttachmentBytes: settings.EMAIL_ATTACHMENT_BYTES_MAX,
    templates: settings.EMAIL_TEMPLATES,
    publicUrl: settings.EMAIL_PUBLIC_URL ?? `http://${host.includes(':') ? `[${host}]` : host}:${port}`,
    secret: settings.EMAIL_SECRET,
    bouncesToken: settings.EMAIL_BOUNCES_TOKEN,
    pageHeader: settings.DEMO_HEADER,
  };
}

/** Each concurrent e-mail has a connection, so the URL's `maxConnections` limits them too. */
function concurrencyOf(given: number | undefined, smtpUrl: string): number {
  const maxConnections = Math.floor(Number(new URL(smtpUrl).searchParams.get('maxConnections')));
  return maxConnections >= 1 ? Math.min(maxConnections, given ?? MAX_CONCURRENCY) : (given ?? DEFAULT_CONCURRENCY);
}
