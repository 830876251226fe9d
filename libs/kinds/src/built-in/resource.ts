import { defineKind } from '../declaration.js';

export const resourceKindDeclaration = defineKind({
  kind: 'resource',
  about: 'Which node runs each resource, and who owns it',
  key: ['tenantId', 'resourceId'],
  partitionKey: 'tenants/{tenantId}/resources',
  parent: { kind: 'tenant', by: ['tenantId'] },
  fields: {
    node: { type: 'text', index: true },
    type: { type: 'text', optional: true, index: true },
    labels: { type: 'labels', index: true },
  },
  owner: true,
  commands: {
    AssignResource: 'merge',
    ReleaseResource: 'delete',
    ClaimOwnership: 'claim',
    TransferOwnership: 'transfer',
    ReleaseOwnership: 'release',
  },
  events: {
    ResourceAssigned: 'put',
    ResourceReleased: 'delete',
    OwnershipClaimed: 'claim',
    OwnershipRenewed: 'renew',
    OwnershipTransferred: 'transfer',
    OwnershipReleased: 'release',
    OwnershipExpired: 'lapse',
  },
});
