export const cells = 300;
export const slots = 1e9;

export const CELL = {
  kind: 'cell',
  about: 'A place for clusters',
  key: ['cell'],
  fields: {
    slots: { type: 'integer', min: 0 },
    free: { type: 'integer', remainderOf: 'slots' },
    state: { type: 'enum', values: ['active', 'draining'], default: 'active' },
  },
} as const;
export const PLAIN = {
  kind: 'plain',
  about: 'A cluster without rules',
  key: ['name'],
  fields: { cell: { type: 'id' }, brokers: { type: 'integer', min: 1 } },
} as const;
export const CLUSTER = {
  ...PLAIN,
  kind: 'cluster',
  references: [{ kind: 'cell', by: ['cell'] }],
  fields: { ...PLAIN.fields, brokers: { ...PLAIN.fields.brokers, consumes: 'cell.free' } },
} as const;
export const MOVABLE = {
  ...CLUSTER,
  fields: { ...CLUSTER.fields, movedAt: { type: 'time', optional: true } },
  commands: {
    MoveCluster: {
      input: { to: { type: 'id' } },
      require: { elsewhere: { rule: 'input.to != self.cell' } },
      set: { cell: 'input.to', movedAt: 'now' },
      event: 'ClusterMoved',
    },
  },
} as const;
/** A move changes both indexed fields. */
export const ZONED = {
  ...CLUSTER,
  kind: 'replica',
  fields: { ...CLUSTER.fields, zone: { type: 'id' } },
  indexes: ['zone'],
} as const;
export const GUARDED = {
  ...CLUSTER,
  kind: 'guarded',
  references: [
    { kind: 'cell', by: ['cell'], whenSet: { open: { rule: "target.state == 'active'" } } },
  ],
} as const;
