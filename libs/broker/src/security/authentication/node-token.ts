import { asError, utf8 } from '@trunkline/kernel';
import type { ListenerSettings } from '../listener-settings.js';
import type { SecurityContext } from '../tls/listener-tls.js';
import { providerTlsSettings } from '../tls/tls-settings.js';

/** A token is reused for this share of its lifetime, so that a login never starts with one that is about to expire. */
const REUSED_SHARE = 0.5;
const CLIENT_ID = 'sasl.oauthbearer.client.credentials.client.id';
const CLIENT_SECRET = 'sasl.oauthbearer.client.credentials.client.secret';

/**
 * Supplies this node's OAuth token: from a `file:` URL, which is read for each login, or with the client credentials
 * grant (RFC 6749). Throws a StartFault if a setting is missing.
 */
export function tokenSource(
  settings: ListenerSettings,
  jaas: ReadonlyMap<string, string>,
  { security, clock }: SecurityContext,
): () => Promise<string> {
  const url = settings.required('sasl.oauthbearer.token.endpoint.url');
  if (!/^https?:/i.test(url)) return async () => (await security.read(url)).trim();
  settings.requireAll([
    ...(jaas.has('clientId') ? [] : [CLIENT_ID]),
    ...(jaas.has('clientSecret') ? [] : [CLIENT_SECRET]),
  ]);
  const id = jaas.get('clientId') ?? settings.required(CLIENT_ID);
  const secret = jaas.get('clientSecret') ?? settings.required(CLIENT_SECRET);
  const scope = jaas.get('scope') ?? settings.text('sasl.oauthbearer.scope');
  const post = {
    form: `grant_type=client_credentials${scope === undefined ? '' : `&scope=${encodeURIComponent(scope)}`}`,
    authorization: `Basic ${utf8(`${id}:${secret}`).toBase64()}`,
  };
  const tls = providerTlsSettings(settings, jaas);
  let token: Promise<string> | undefined;
  let reusedUntilMs = Infinity;
  const request = async (): Promise<string> => {
    reusedUntilMs = Infinity; // Connections that log in meanwhile share this request.
    try {
      const { accessToken, lifetimeMs } = parseResponse(await security.read(url, post, tls));
      reusedUntilMs = clock.monotonicMs() + lifetimeMs * REUSED_SHARE;
      return accessToken;
    } catch (cause) {
      reusedUntilMs = -Infinity;
      throw new Error(`sasl.oauthbearer.token.endpoint.url gave no token: ${asError(cause).message}`, { cause });
    }
  };
  return () => (token === undefined || clock.monotonicMs() >= reusedUntilMs ? (token = request()) : token);
}

function parseResponse(text: string): { readonly accessToken: string; readonly lifetimeMs: number } {
  try {
    const { access_token: accessToken, expires_in: seconds } = JSON.parse(text) as Record<string, unknown>;
    if (typeof accessToken === 'string') return { accessToken, lifetimeMs: (Number(seconds) || 0) * 1000 };
  } catch {
    // The parser's error would quote the response.
  }
  throw new Error('the response is not JSON with an access_token');
}
