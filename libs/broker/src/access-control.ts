import { isFirstTime } from '@trunkline/kernel';
import type { BrokerComponents } from './components.js';
import { ClientQuotas } from './quotas/client-quotas.js';
import { AuditLog } from './authorization/audit-log.js';
import { Authorizer } from './authorization/authorizer.js';

/** Creates the components that restrict clients. There is no authorizer unless `authorizer.class.name` is set. */
export function createAccessControl({
  config,
  metadata,
  clock,
  logger,
}: Pick<BrokerComponents, 'config' | 'metadata' | 'clock' | 'logger'>): Pick<
  BrokerComponents,
  'authorizer' | 'quotas'
> {
  const quotas = new ClientQuotas(config, metadata, clock);
  if (config.text('authorizer.class.name')) {
    return { quotas, authorizer: new Authorizer(config, metadata, new AuditLog(logger, clock)) };
  }
  const warnOfAcls = (): void => {
    if (metadata.image.acls === undefined || !isFirstTime(warnOfAcls)) return;
    logger.warn('the cluster has ACLs, but this node does not enforce them; set authorizer.class.name');
  };
  warnOfAcls();
  metadata.watchImage(warnOfAcls);
  return { quotas };
}
