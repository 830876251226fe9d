import { defineKind } from '../declaration.js';

export const tenantKindDeclaration = defineKind({
  kind: 'tenant',
  about: 'Where each tenant lives',
  key: ['tenantId'],
  partitionKey: 'tenants/{tenantId}/resources',
  fields: {
    cell: { type: 'text', index: true },
    node: { type: 'text', optional: true, index: true, about: 'Node within the cell, if fixed' },
    tier: { type: 'text', optional: true, index: true },
    labels: { type: 'labels', index: true },
  },
  commands: { PlaceTenant: 'merge', EvictTenant: 'delete' },
  events: { TenantPlaced: 'put', TenantEvicted: 'delete' },
});
