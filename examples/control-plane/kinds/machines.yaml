kind: machine
about: A machine and its capacity
key: [machine]
fields:
  cpu: { type: integer, min: 0 }
  memory: { type: integer, min: 0 }
  freeCpu: { type: integer, remainderOf: cpu }
  freeMemory: { type: integer, remainderOf: memory }
  draining: { type: boolean, default: false }
---
kind: reservation
about: The capacity that a workload holds on a machine
key: [machine, tenantId, name]
parent: { kind: machine, by: [machine], required: true }
fields:
  cpu: { type: integer, min: 0, consumes: freeCpu }
  memory: { type: integer, min: 0, consumes: freeMemory }
