import { randomUUID } from 'node:crypto';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { PayloadStore } from 'trunkline/claims';
import { ConfigError, envNumber } from './environment.js';
import { attachmentStore } from './mail/attachment-store.js';

/** The settings of the email service. They are read from the environment once, at startup. */
export interface EmailConfig {
  /** The address of the HTTP server. */
  readonly host: string;
  readonly port: number;
  /** Bootstrap brokers as `host:port`. If empty, the service uses an embedded broker. */
  readonly brokers: readonly string[];
  /** The data directory of the embedded broker. */
  readonly dataDir: string;
  /** The SMTP server: `smtp://user:password@host:port`. */
  readonly smtpUrl: string;
  /** The sender of every e-mail. */
  readonly from: string;
  /** The number of e-mails that one process sends concurrently. Each needs an SMTP connection. */
  readonly concurrency: number;
  /** The maximum number of e-mails per second that one process sends to one domain. Newsletters count separately. */
  readonly domainPerSecond: number;
  /** Holds attachments until they are sent. All processes must use the same store. */
  readonly attachmentStore: PayloadStore;
  /** The maximum total size of one e-mail's attachments. */
  readonly maxAttachmentBytes: number;
  /** The template directory. */
  readonly templates: string;
  /** The base URL of links in e-mails. Recipients must be able to reach it. */
  readonly publicUrl: string;
  /** Signs the links in e-mails. All processes must use the same secret. */
  readonly secret: string;
  /** The token that `POST /bounces?token=` requires. If empty, no token is required. */
  readonly bouncesToken: string;
}

/** Nest's token for the {@link EmailConfig}. */
export const EMAIL_CONFIG = Symbol('EmailConfig');

/**
 * Reads the settings from the environment. An invalid value throws an error that names the variable and what it
 * accepts.
 */
export function emailConfig(environment: Readonly<Record<string, string | undefined>>): EmailConfig {
  const smtpUrl = environment['SMTP_URL'] ?? 'smtp://127.0.0.1:1025';
  if (!/^smtps?:\/\/[^/]+$/.test(smtpUrl)) {
    throw new ConfigError(`SMTP_URL=${smtpUrl}: expected smtp://host:port or smtps://user:password@host:port`);
  }
  const host = environment['EMAIL_HOST'] ?? '127.0.0.1';
  const port = envNumber(environment, 'EMAIL_PORT', 3001, 0, 65_535);
  const publicUrl = environment['EMAIL_PUBLIC_URL'] ?? `http://${host}:${port}`;
  if (!URL.canParse(publicUrl)) {
    throw new ConfigError(`EMAIL_PUBLIC_URL=${publicUrl}: expected a URL such as https://mail.example.com`);
  }
  const dataDir = environment['EMAIL_DATA_DIR'] ?? '.trunkline/email';
  return {
    host,
    port,
    brokers: (environment['TRUNKLINE_BROKERS'] ?? '').split(',').filter((broker) => broker !== ''),
    dataDir,
    smtpUrl,
    from: environment['EMAIL_FROM'] ?? 'Trunkline Shop <shop@example.com>',
    concurrency: envNumber(environment, 'EMAIL_CONCURRENCY', 10, 1, 1_000),
    domainPerSecond: envNumber(environment, 'EMAIL_DOMAIN_PER_SECOND', 100, 1, 100_000),
    attachmentStore: attachmentStore(environment['EMAIL_ATTACHMENTS'] ?? join(dataDir, 'attachments'), environment),
    maxAttachmentBytes: envNumber(environment, 'EMAIL_ATTACHMENT_BYTES_MAX', 10_000_000, 0, 50_000_000),
    templates: environment['EMAIL_TEMPLATES'] ?? fileURLToPath(new URL('../templates', import.meta.url)),
    publicUrl,
    secret: environment['EMAIL_SECRET'] ?? randomUUID(),
    bouncesToken: environment['EMAIL_BOUNCES_TOKEN'] ?? '',
  };
}
