import { hasSameJsonContent } from '@metad/eventsourcing';
import { change, reject, type KindRules } from './decision.js';

type Tenant = { tenantId: string; labels?: object };
type Command = { name: 'PlaceTenant' | 'EvictTenant'; data: Tenant };

export const TENANT_RULES: KindRules<Tenant, Command> = {
  kind: 'tenant',
  commands: ['PlaceTenant', 'EvictTenant'],
  keyFields: ['tenantId'],

  decide(value, { name, data }, { resourceCount: resources }) {
    if (name === 'PlaceTenant') {
      const placed = { ...data, labels: data.labels ?? {} };
      return hasSameJsonContent(value, placed)
        ? 'unchanged'
        : change('TenantPlaced', placed, placed);
    }
    const { tenantId } = data;
    if (value === null) {
      return reject('NOT_FOUND', 'tenant-exists', `there is no tenant ${tenantId}`);
    }
    if (resources === 0) return change('TenantEvicted', { tenantId }, null);
    const message = `tenant ${tenantId} still has ${resources} assigned resources; release them first`;
    return reject('RULE_VIOLATED', 'tenant-without-resources', message, { resources });
  },
};
