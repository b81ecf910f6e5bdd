import { isIP } from 'node:net';
import type { ConnectionOptions } from 'node:tls';
import { clientCertificateAdvice, tlsAdvice, withLineBreaks } from '@trunkline/platform';

/** `false` is passed on to ioredis, where it overrides `rediss://`. */
export type TlsSetting = ConnectionOptions | false | undefined;

/** A plain port ignores a TLS handshake, responds to it in plain text, or disconnects. */
const NO_TLS_RESPONSE = /^no response within|connect ETIMEDOUT|wrong version number|before secure TLS connection/;
const DISCONNECTED = /ECONNRESET|EPIPE|connection (is|was) closed/i;

/**
 * A TLS socket can emit several errors, but ioredis listens for only one, so the second would end the process. Node keeps
 * an error listener on a socket that has a signal. This also covers the sockets that ioredis does not expose, to
 * sentinels and cluster nodes. The signal drops its own listeners, because Node leaves one that would retain each socket.
 */
const NEVER_ABORTED = Object.assign(new AbortController().signal, { addEventListener: (): void => {} });

/** The options for ioredis's TLS sockets. */
export function tlsSetting(given: ConnectionOptions | boolean | undefined, url: string | undefined): TlsSetting {
  if (given === undefined && url?.startsWith('rediss:') !== true) return undefined;
  if (given !== undefined && !given) return false;
  return rereadWhenCopied(() => socketOptions(given, url));
}

/**
 * Returns TLS options that call `read` again for each new connection, so that a renewed certificate applies. This works
 * because ioredis copies the options for each connection, and a copy starts by listing their keys. If `read` throws, as
 * it may while a file is being replaced, the previous options apply.
 */
function rereadWhenCopied(read: () => ConnectionOptions): ConnectionOptions {
  const options: ConnectionOptions = {};
  const update = (): void => {
    const current = read();
    for (const name of Object.keys(options)) Reflect.deleteProperty(options, name);
    Object.assign(options, current);
  };
  try {
    update(); // Read once now, because ioredis accesses `profile` without copying the options.
  } catch {
    // The certificate files may still be created before the first connection. If they are not, that connection reports
    // the error.
  }
  return new Proxy(options, {
    ownKeys: () => {
      try {
        update();
      } catch (reason) {
        if (Object.keys(options).length === 0) throw reason;
      }
      return Object.keys(options);
    },
  });
}

function socketOptions(given: ConnectionOptions | true | undefined, url: string | undefined): ConnectionOptions {
  const options = typeof given === 'object' ? { ...given } : {};
  for (const name of ['ca', 'cert', 'key'] as const)
    if (name in options) Reflect.set(options, name, withLineBreaks(options[name]));
  // SNI allows neither an IP address nor a trailing dot (RFC 6066).
  const host = url && (options.host ?? new URL(url).hostname).replace(/^\[|[\].]$/g, '');
  if (host && isIP(host) === 0) options.servername ??= host;
  // ioredis reads a string as the name of one of its TLS profiles.
  const extras = { signal: NEVER_ABORTED, ...(typeof given === 'string' && { profile: given }) };
  return { ...extras, ...options };
}

/** Adds the remedy to a connection's error. Only one that has never been ready can blame its port or a disconnect. */
export function withTlsAdvice(message: string, tls: TlsSetting, stage: 'connecting' | 'connected' | 'ready'): string {
  let advice = tls ? tlsAdvice(message, tls, 'servername') : undefined;
  if (tls && stage === 'connecting' && NO_TLS_RESPONSE.test(message))
    advice ??= 'no TLS handshake, so this port may not use TLS; if so, use redis:// without tls';
  if (stage !== 'ready' && DISCONNECTED.test(message))
    advice ??= tls ? clientCertificateAdvice(tls) : 'if this port uses TLS, use rediss:// or set tls';
  return advice === undefined ? message : `${message.trim()} (${advice})`;
}
