/** A kind with a declared command of each effect, for tests. */
export const PLACEMENT_TEST_KIND = {
  kind: 'placement',
  about: 'The cell that hosts a tenant',
  key: ['tenant'],
  fields: {
    cell: { type: 'id', commandsOnly: true },
    movedAt: { type: 'time', optional: true, commandsOnly: true },
    note: { type: 'text', optional: true },
  },
  commands: {
    AdmitTenant: {
      effect: 'create',
      input: { cell: { type: 'id' } },
      set: { cell: 'input.cell' },
      event: 'TenantAdmitted',
    },
    MoveTenant: {
      about: 'Moves a tenant to another cell',
      input: {
        to: { type: 'id', about: 'The new cell' },
        note: { type: 'text', optional: true },
        urgent: { type: 'boolean', optional: true },
      },
      require: {
        elsewhere: { rule: 'input.to != self.cell', message: 'the tenant is there already' },
      },
      set: { cell: 'input.to', movedAt: 'now' },
      event: 'TenantMoved',
    },
    RetireTenant: { effect: 'delete', event: 'TenantRetired' },
  },
} as const;
