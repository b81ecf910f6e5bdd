import { atLeast, oneOfAnyCase } from './checks.js';
import { define, type ConfigDefinition } from './definition.js';

function secret(name: string, documentation: string): ConfigDefinition {
  return define(name, 'PASSWORD', null, documentation, { sensitive: true });
}

const STORE_TYPE = 'PEM or PKCS12. JKS is accepted for a PKCS#12 file; a real JKS file must be converted.';

const TLS: readonly ConfigDefinition[] = [
  define('ssl.keystore.location', 'STRING', null, 'The file with the private key and the certificate chain.'),
  define('ssl.keystore.type', 'STRING', 'JKS', STORE_TYPE, { check: oneOfAnyCase('pem', 'pkcs12', 'jks') }),
  secret('ssl.keystore.password', 'The password of a PKCS#12 keystore.'),
  secret('ssl.keystore.key', 'The private key in PEM, instead of a keystore file.'),
  secret('ssl.keystore.certificate.chain', 'The certificate chain in PEM, instead of a keystore file.'),
  secret('ssl.key.password', 'The password of an encrypted PEM key.'),
  define(
    'ssl.truststore.location',
    'STRING',
    null,
    'The file with the certificates that nodes and clients must chain to.',
  ),
  define('ssl.truststore.type', 'STRING', 'JKS', STORE_TYPE, { check: oneOfAnyCase('pem', 'pkcs12', 'jks') }),
  secret('ssl.truststore.password', 'The password of a PKCS#12 truststore.'),
  secret('ssl.truststore.certificates', 'The trusted certificates in PEM, instead of a truststore file.'),
  define('ssl.client.auth', 'STRING', 'none', 'Whether clients present certificates: required, requested or none.', {
    check: oneOfAnyCase('required', 'requested', 'none'),
  }),
  define('ssl.principal.mapping.rules', 'STRING', 'DEFAULT', 'Rules that map a certificate’s subject to a user name.'),
  define('ssl.enabled.protocols', 'LIST', 'TLSv1.2,TLSv1.3', 'The TLS versions. Those before 1.2 are never enabled.'),
  define('ssl.cipher.suites', 'LIST', '', 'The cipher suites, by their IANA names. Default: those of Node.js.'),
  define(
    'ssl.endpoint.identification.algorithm',
    'STRING',
    'https',
    'https: another node’s certificate must name its host. Empty: it need not.',
    { check: oneOfAnyCase('https', '') },
  ),
  define('trunkline.ssl.reload.interval.ms', 'INT', '10000', 'How often store files are checked for changes.', {
    check: atLeast(10),
  }),
];

const SASL: readonly ConfigDefinition[] = [
  define('sasl.enabled.mechanisms', 'LIST', 'GSSAPI', 'Any of PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 and OAUTHBEARER.'),
  secret('sasl.jaas.config', 'A JAAS line with the users of PLAIN, and the credentials of this node.'),
  define('java.security.auth.login.config', 'STRING', null, 'A JAAS file, for mechanisms without sasl.jaas.config.'),
  define('sasl.mechanism.inter.broker.protocol', 'STRING', 'GSSAPI', 'The mechanism for connections to brokers.'),
  define('sasl.mechanism.controller.protocol', 'STRING', 'GSSAPI', 'The mechanism for connections to controllers.'),
  define('sasl.server.max.receive.size', 'INT', '524288', 'Maximum size of an OAUTHBEARER login request.', {
    check: atLeast(1),
  }),
  define('connections.max.reauth.ms', 'LONG', '0', 'How long a SASL login is valid; 0: no limit.'),
  define('trunkline.authentication.timeout.ms', 'INT', '10000', 'Time for a connection’s TLS handshake and login.', {
    check: atLeast(1),
  }),
];

const OAUTH: readonly ConfigDefinition[] = [
  define(
    'sasl.oauthbearer.jwks.endpoint.url',
    'STRING',
    null,
    'The https, http or file URL of the token signing keys.',
  ),
  define('sasl.oauthbearer.jwks.endpoint.refresh.ms', 'LONG', '3600000', 'How often the signing keys are read again.', {
    check: atLeast(1),
  }),
  define('sasl.oauthbearer.expected.issuer', 'STRING', null, 'The iss claim that a token must have.'),
  define('sasl.oauthbearer.expected.audience', 'LIST', '', 'The aud claims of which a token must have one.'),
  define('sasl.oauthbearer.clock.skew.seconds', 'INT', '30', 'The tolerance for a token’s exp and nbf claims.', {
    check: atLeast(0),
  }),
  define('sasl.oauthbearer.sub.claim.name', 'STRING', 'sub', 'The claim that holds the user name.'),
  define('sasl.oauthbearer.token.endpoint.url', 'STRING', null, 'The URL from which this node gets its own token.'),
  define('sasl.oauthbearer.client.credentials.client.id', 'STRING', null, 'This node’s id at the token endpoint.'),
  secret('sasl.oauthbearer.client.credentials.client.secret', 'This node’s secret at the token endpoint.'),
  define('sasl.oauthbearer.scope', 'STRING', null, 'The scope that this node requests from the token endpoint.'),
];

/** TLS and SASL. A listener can override most of them with the prefix `listener.name.<name>.`. */
export const BROKER_AUTHENTICATION_CONFIGS: readonly ConfigDefinition[] = [...TLS, ...SASL, ...OAUTH];
