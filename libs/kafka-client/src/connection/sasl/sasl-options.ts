/** A bearer token from a token provider. */
export interface OauthToken {
  /** The token, as sent in `auth=Bearer …` (RFC 6750). Never logged. */
  readonly token: string;
  /** SASL extensions (KIP-342): names are letters only; `auth` is not allowed. */
  readonly extensions?: Readonly<Record<string, string>>;
  /** The identity to act for (RFC 7628 `a=`). Default: none. */
  readonly authorizationId?: string;
}

/** [sasl.mechanism] and its credentials. Secrets are kept only in memory and never logged. */
export type SaslOptions =
  | { readonly mechanism: 'PLAIN'; readonly username: string; readonly password: string }
  | {
      readonly mechanism: 'SCRAM-SHA-256' | 'SCRAM-SHA-512';
      readonly username: string;
      readonly password: string;
      /** Whether the username and password belong to a delegation token (KIP-48). Default: false. */
      readonly tokenAuthentication?: boolean;
    }
  | {
      readonly mechanism: 'OAUTHBEARER';
      /** Called for a token before each connection and each re-authentication. */
      readonly token: () => Promise<OauthToken> | OauthToken;
    };
