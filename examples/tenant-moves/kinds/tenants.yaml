kind: cell
about: A deployment that hosts customers in one jurisdiction
key: [jurisdiction, cell]
together: [jurisdiction, cell]
fields:
  capacity: { type: integer, min: 0 }
  free: { type: integer, remainderOf: capacity }
uniqueInNamespace: [cell]
---
kind: customer
about: A customer and the jurisdiction in which its data must stay
key: [customer, residency]
unique: [[customer]]
---
kind: contact
about: A customer's personal data, which routers do not read
key: [customer, residency]
parent: { kind: customer, by: [customer, residency], required: true }
fields:
  email: { type: text }
---
kind: slot
about: The room that a customer takes in a cell
key: [jurisdiction, cell, customer]
parent: { kind: cell, by: [jurisdiction, cell], required: true }
references:
  - { kind: customer, by: [customer, jurisdiction] }
fields:
  size: { type: integer, min: 1, default: 1, consumes: free }
---
kind: placement
about: The cell that serves a customer
key: [customer]
references:
  - { kind: slot, by: [jurisdiction, cell, customer] }
  - { kind: slot, by: [jurisdiction, movingTo, customer] }
fields:
  jurisdiction: { type: id }
  cell: { type: id }
  movingTo: { type: id, optional: true, about: The customer is frozen while this is set }
  epoch: { type: integer, min: 1, checks: { only-grows: { rule: self >= oldSelf } } }
