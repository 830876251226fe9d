kind: project
about: A group of a customer's volumes
key: [project]
---
kind: volume
about: A customer's disk
key: [project, name]
parent: { kind: project, by: [project], required: true }
reconciled: true
finalizers: [disk]
lastError: true
fields:
  sizeGb: { type: integer, min: 1, max: 65536 }
  description: { type: text }
  status: { type: object, optional: true, fields: { disk: { type: text } } }
commands:
  CreateVolume:
    effect: create
    input: { gb: { type: integer }, description: { type: text } }
    set: { sizeGb: input.gb, description: input.description }
    event: VolumeCreated
  GrowVolume:
    input: { gb: { type: integer, min: 1 } }
    set: { sizeGb: self.sizeGb + input.gb }
    event: VolumeGrown
