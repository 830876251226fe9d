kind: node
about: A server of a database
key: [org, project, database, name]
parent:
  kind: database
  by: [org, project, database]
  required: true
  whenSet:
    inside: { rule: "self.host.endsWith('.' + parent.host)" }
  whenChanged:
    open: { rule: "parent.state != 'suspended'" }
fields:
  host: { type: text, pattern: '^[a-z0-9.-]+$' }
  role: { type: enum, values: [primary, standby], default: standby }
  disk: { type: id, optional: true }
  mode: { type: enum, values: [read, write], default: read }
unique:
  - { fields: [project, database, role], where: { role: primary } }
  - { fields: [disk], where: { mode: write }, alone: true }
errors:
  check.inside: { code: FOREIGN_HOST, message: the host must be below that of the database }
  check.open: { code: DATABASE_SUSPENDED, message: the database is suspended }
  unique.project,database,role: { code: PRIMARY_EXISTS }
  unique.disk: { code: DISK_IN_USE }
