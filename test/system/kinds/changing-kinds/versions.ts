// The declarations of a kind through five changes, and the data that each application writes.

const text = { type: 'text' };
const common = {
  hostname: text,
  status: { type: 'object', optional: true, fields: { address: text } },
};
const older = { team: text, sizeGb: { type: 'integer' }, zone: text };
const newer = {
  maintainer: text,
  size: { type: 'text', pattern: '^[0-9]+Gi$' },
  zones: { type: 'list', min: 1, max: 4 },
  endpoint: { type: 'text', from: "self.hostname + ':5432'" },
};
const pairs = {
  team: { ...older.team, from: 'self.maintainer' },
  sizeGb: { ...older.sizeGb, from: "int(self.size.find('[0-9]+'))" },
  zone: { ...older.zone, from: 'self.zones[0]' },
  maintainer: { ...newer.maintainer, from: 'self.team' },
  size: { ...newer.size, from: "string(self.sizeGb) + 'Gi'" },
  zones: { ...newer.zones, from: '[self.zone]' },
};

export function declarationsOf(kind: string) {
  const declare = (fields, options = {}) => ({
    kind,
    about: 'Databases',
    key: ['project', 'name'],
    reconciled: true,
    fields: { ...common, ...fields },
    indexes: ['zone', 'zones'].filter((name) => name in fields),
    ...options,
  });
  const uniqueInNamespace = ['hostname'];
  return {
    first: declare(older),
    expanded: declare({ ...pairs, endpoint: newer.endpoint }, { uniqueInNamespace }),
    rolledBack: declare(older, { dropped: Object.keys(newer) }),
    contracted: declare(newer, { uniqueInNamespace, dropped: Object.keys(older) }),
  };
}

/** A record as its last acknowledged write left it. Every write changes all of its fields. */
export interface Expected {
  readonly project: string;
  readonly name: string;
  writes: number;
}

const commonData = ({ project, name, writes }: Expected) => ({
  project,
  name,
  hostname: `${name}-${writes}`,
});

export const olderData = (record: Expected) => ({
  ...commonData(record),
  team: `team-${record.writes}`,
  sizeGb: record.writes,
  zone: `zone-${record.writes}`,
});

export const newerData = (record: Expected) => ({
  ...commonData(record),
  maintainer: `team-${record.writes}`,
  size: `${record.writes}Gi`,
  zones: [`zone-${record.writes}`],
});

export const contractedData = (record: Expected) => ({
  ...newerData(record),
  endpoint: `${commonData(record).hostname}:5432`,
});

export const expandedData = (record: Expected) => ({
  ...olderData(record),
  ...contractedData(record),
});
