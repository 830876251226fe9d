kind: account
about: A tenant's domain and quota
key: [tenantId]
parent: { kind: tenant, by: [tenantId] }
fields:
  domain: { type: text, pattern: '^[a-z0-9.-]+$' }
  cpuQuota: { type: integer, min: 0 }
  cpuLeft: { type: integer, remainderOf: cpuQuota }
uniqueInNamespace: [domain]
---
kind: workload
about: What a tenant asked for
key: [tenantId, name]
parent: { kind: account, by: [tenantId], required: true }
reconciled: true
finalizers: [placement]
fields:
  cpu: { type: integer, min: 1, immutable: true, consumes: cpuLeft }
  memory: { type: integer, min: 0, immutable: true }
  status:
    type: object
    optional: true
    fields:
      phase: { type: enum, values: [waiting, running] }
      machine: { type: id, optional: true }
      reason: { type: text, optional: true }
