import { defineKind } from '../declaration.js';

export const instanceKindDeclaration = defineKind({
  kind: 'instance',
  about: 'Running instances of services',
  key: ['service', 'instanceId'],
  partitionKey: 'services/{namespace}/{service}',
  fields: {
    address: { type: 'text' },
    port: { type: 'integer', min: 1, max: 65_535 },
    zone: { type: 'text', optional: true, index: true, about: 'Failure zone' },
    tags: { type: 'list', max: 64, index: true },
    metadata: { type: 'labels' },
  },
  ttl: true,
  commands: { RegisterInstance: 'put', DeregisterInstance: 'delete', RenewInstances: 'rule' },
  events: { InstanceRegistered: 'put', InstanceDeregistered: 'delete', InstanceExpired: 'expire' },
});
