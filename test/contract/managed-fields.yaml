# The kinds of managed-fields.suite.ts and transactions.suite.ts.
kind: machine
about: A machine and its capacity
key: [machine]
fields:
  machine: { type: id, pattern: '^m[0-9]+$' }
  cpu: { type: integer, min: 0 }
  freeCpu: { type: integer, remainderOf: cpu }
  slots: { type: integer, min: 0, default: 3 }
  freeSlots: { type: integer, remainderOf: slots }
  servicedAt: { type: time, optional: true }
  rack: { type: text, optional: true }
indexes: [freeCpu]
---
kind: reservation
about: Capacity that is held on a machine
key: [machine, name]
parent: { kind: machine, by: [machine], required: true }
ttl: optional
fields:
  cpu: { type: integer, min: 0, consumes: freeCpu }
  slots: { type: integer, min: 0, default: 1, consumes: freeSlots }
  purpose: { type: text, optional: true }
---
kind: workload
about: A reconciled record that both consumes and offers capacity
key: [machine, name]
parent: { kind: machine, by: [machine], required: true }
reconciled: true
finalizers: [cloud, dns]
owner: true
fields:
  cpu: { type: integer, min: 0, consumes: freeCpu }
  disk: { type: integer, min: 0, default: 100 }
  freeDisk: { type: integer, remainderOf: disk }
  status:
    type: object
    optional: true
    fields: { phase: { type: text }, address: { type: text, optional: true } }
---
kind: volume
about: A part of a workload's disk
key: [machine, name, volume]
parent: { kind: workload, by: [machine, name], required: true }
fields:
  size: { type: integer, min: 0, consumes: freeDisk }
---
kind: site
about: A record with a value that no other record has
key: [name]
fields:
  domain: { type: text }
uniqueInNamespace: [domain]
