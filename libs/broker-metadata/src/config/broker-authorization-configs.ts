import { atLeast } from './checks.js';
import { type Check, type ConfigDefinition, define } from './definition.js';

const STANDARD_AUTHORIZER = 'org.apache.kafka.metadata.authorizer.StandardAuthorizer';

const knownAuthorizer: Check = (value) =>
  value === '' || value === STANDARD_AUTHORIZER ? undefined : `must be ${STANDARD_AUTHORIZER} or empty`;

const principalList: Check = (value) =>
  String(value)
    .split(';')
    .every((principal) => principal.trim() === '' || principal.includes(':'))
    ? undefined
    : 'must be principals separated by semicolons, such as User:admin;User:broker';

/** ACLs and client quotas. */
export const BROKER_AUTHORIZATION_CONFIGS: readonly ConfigDefinition[] = [
  define('authorizer.class.name', 'STRING', '', `${STANDARD_AUTHORIZER} turns ACLs on. If empty, all is allowed.`, {
    check: knownAuthorizer,
  }),
  define('super.users', 'STRING', null, 'Principals that ACLs do not restrict, separated by semicolons.', {
    check: principalList,
  }),
  define('allow.everyone.if.no.acl.found', 'BOOLEAN', 'false', 'Allows access to resources that no ACL applies to.'),
  ...quotaWindow('quota', 'client quotas'),
  ...quotaWindow('controller.quota', 'controller mutation quotas'),
];

function quotaWindow(prefix: string, what: string): readonly ConfigDefinition[] {
  const options = { check: atLeast(1) };
  return [
    define(`${prefix}.window.num`, 'INT', '11', `Windows of ${what}. More windows allow longer bursts.`, options),
    define(`${prefix}.window.size.seconds`, 'INT', '1', `Length of one window of ${what}.`, options),
  ];
}
