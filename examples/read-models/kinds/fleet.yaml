kind: cell
about: A deployment that hosts customers
key: [cell]
fields:
  slots: { type: integer, min: 0 }
  free: { type: integer, remainderOf: slots }
---
kind: customer
about: A company and the cell in which it is placed
key: [customer]
references: [{ kind: cell, by: [cell] }]
consumes: cell.free
reconciled: true
lastError: true
fields:
  customer: { type: id, pattern: '^[a-z0-9-]{1,62}$' }
  company: { type: text }
  cell: { type: id, optional: true, commandsOnly: true }
  status: { type: object, optional: true, fields: { seeded: { type: boolean } } }
commands:
  SignUp:
    effect: create
    input: { company: { type: text }, cell: { type: id } }
    set: { company: input.company, cell: input.cell }
    event: SignedUp
  CloseAccount:
    require:
      seeded: { rule: has(self.status), message: the customer is still being seeded }
    set: { cell: null }
    event: AccountClosed
