kind: cell
about: A deployment that hosts customers in one jurisdiction
key: [jurisdiction, cell]
fields:
  capacity: { type: integer, min: 0 }
  free: { type: integer, remainderOf: capacity }
  state: { type: enum, values: [active, draining], default: active }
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
  email: { type: text, secret: true }
---
kind: placement
about: The cell that serves a customer
key: [customer]
references:
  - { kind: customer, by: [customer, jurisdiction] }
  - kind: cell
    by: [jurisdiction, cell]
    whenSet:
      cell-is-open: { rule: "target.state == 'active'", message: the cell takes no new customers }
  - kind: cell
    by: [jurisdiction, movingTo]
    as: next
    whenSet:
      next-is-open: { rule: "target.state == 'active'", message: the cell takes no new customers }
consumes: [cell.free, next.free]
fields:
  jurisdiction: { type: id }
  cell: { type: id }
  movingTo: { type: id, optional: true, about: The customer is frozen while this is set }
  epoch: { type: integer, min: 1, checks: { only-grows: { rule: self >= oldSelf } } }
