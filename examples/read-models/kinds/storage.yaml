kind: customer
about: A company that rents volumes
key: [customer]
fields:
  company: { type: text }
---
kind: datacenter
about: A place that stores volumes
key: [datacenter]
fields:
  city: { type: text }
---
kind: volume
about: A customer's disk
key: [customer, name]
parent: { kind: customer, by: [customer], required: true }
references:
  - { kind: datacenter, by: [datacenter] }
fields:
  datacenter: { type: id }
  sizeGb: { type: integer, min: 1, max: 65536 }
  description: { type: text }
