// A plain model of the rules that span a parent and its children. It scans all records for every rule,
// and shares no code with the server.

export const KEYS = {
  org: ['org'],
  cluster: ['org', 'cluster'],
  node: ['org', 'cluster', 'name'],
};
const PARENTS = { node: 'cluster', cluster: 'org' };

export const OPTIONS = [
  'includesNodes',
  'includesClusters',
  'inside',
  'open',
  'onePrimary',
  'loneWriter',
  'reconciledNodes',
];

const enumOf = (...values) => ({ type: 'enum', values });

export function declarationsWith(options: ReadonlySet<string>) {
  const only = (name, value) => (options.has(name) ? [value] : []);
  const named = (name, rule) => Object.fromEntries(only(name, [name, { rule }]));
  const base = (kind) => ({ kind, about: 'A kind', key: KEYS[kind] });
  const parentOf = (kind) => ({ kind, by: KEYS[kind], required: true });
  return {
    org: {
      ...base('org'),
      cascade: true,
      includes: only('includesClusters', 'cluster'),
      fields: { note: { type: 'integer' } },
    },
    cluster: {
      ...base('cluster'),
      parent: parentOf('org'),
      cascade: true,
      reconciled: true,
      includes: only('includesNodes', 'node'),
      fields: {
        state: enumOf('active', 'suspended'),
        zone: enumOf('a', 'b'),
        status: { type: 'integer', optional: true },
      },
    },
    node: {
      ...base('node'),
      parent: {
        ...parentOf('cluster'),
        whenSet: named('inside', 'self.zone == parent.zone'),
        whenChanged: named('open', "parent.state != 'suspended'"),
      },
      reconciled: options.has('reconciledNodes'),
      ttl: 'optional',
      fields: {
        zone: enumOf('a', 'b'),
        role: enumOf('primary', 'standby'),
        mode: enumOf('read', 'write'),
        disk: { type: 'id', optional: true },
      },
      unique: [
        ...only('onePrimary', { fields: ['cluster', 'role'], where: { role: 'primary' } }),
        ...only('loneWriter', { fields: ['disk'], where: { mode: 'write' }, alone: true }),
      ],
    },
  };
}

export const nameOf = (kind, data) => `${kind} ${KEYS[kind].map((name) => data[name]).join('/')}`;

const parentNameOf = ({ kind, data }) => (PARENTS[kind] ? nameOf(PARENTS[kind], data) : null);
const isEqual = (one, other) =>
  [...Object.keys(one), ...Object.keys(other)].every((name) => one[name] === other[name]);
const withoutStatus = ({ status: _, ...data }) => data;

class Rejected extends Error {}

/** What an action has done to each record, by name. */
export class Effects {
  /** The records that have a new version. */
  readonly changed = new Set<string>();
  /** Those of them whose desired state, or that of an included child, has changed. */
  readonly edited = new Set<string>();
  /** Those of them that have changed only because of a child. */
  readonly byChild = new Set<string>();
}

export class AggregatesModel {
  /** By name: `{ kind, data, isDeleting }`. The values are never modified. */
  records = new Map();

  constructor(public options: Set<string>) {}

  copy() {
    return Object.assign(new AggregatesModel(new Set(this.options)), {
      records: new Map(this.records),
    });
  }

  /**
   * Runs the steps of one request. Returns its effects, or the rule that rejects it, with the name of a
   * condition or the fields of a constraint. `holds` decides a precondition on a version or a generation.
   */
  run(steps, holds): Effects | string {
    const before = new Map(this.records);
    const effects = new Effects();
    const parents = [];
    try {
      for (const step of steps) this.runStep(step, effects, parents, holds);
    } catch (error) {
      if (!(error instanceof Rejected)) throw error;
      this.records = before;
      return error.message;
    }
    this.changeParents(parents, effects);
    return effects;
  }

  /** Expires every node that has a time to live, and then finishes all cascades. */
  advance() {
    const effects = new Effects();
    const removeWhere = (test) => {
      const removed = [...this.records].filter(([, record]) => test(record));
      for (const [name] of removed) this.records.delete(name);
      this.changeParents(
        removed.map(([, record]) => record),
        effects,
      );
    };
    const isDoomed = (record) =>
      record !== undefined &&
      (record.isDeleting || isDoomed(this.records.get(parentNameOf(record))));
    removeWhere(({ data }) => data.ttlMs !== undefined);
    removeWhere(isDoomed);
    return effects;
  }

  /** Returns false if the records do not allow the change. */
  toggle(option) {
    if (this.options.delete(option)) return true;
    this.options.add(option);
    if (this.all('node').every(({ data }) => this.brokenConstraint(data) === null)) return true;
    this.options.delete(option);
    return false;
  }

  all(kind) {
    return [...this.records.values()].filter((record) => record.kind === kind);
  }

  private runStep({ verb, kind, key, data, expect = {} }, effects, parents, holds) {
    const name = nameOf(kind, key);
    const stored = this.records.get(name);
    for (const [field, wanted] of Object.entries(expect)) {
      if (field === 'absent' || field === 'exists') {
        if ((stored !== undefined) !== (field === 'exists')) throw new Rejected(`expect-${field}`);
      } else if (field === 'version' || field === 'generation') {
        if (stored === undefined || !holds(name, field, wanted, effects))
          throw new Rejected(field === 'version' ? 'expect-version' : 'expect-field');
      } else if (stored === undefined || (stored.data[field] ?? null) !== wanted) {
        throw new Rejected('expect-field');
      }
    }
    if (verb === 'check' || (verb === 'set' && data === null && stored === undefined)) return;
    if (stored === undefined && (verb === 'patch' || verb === 'delete'))
      throw new Rejected('record-exists');
    const isRemoval = verb === 'delete' || data === null;
    const after = isRemoval ? this.remove(name, verb) : this.write(kind, stored, verb, data);
    if (after === stored) return;
    if (after === undefined) this.records.delete(name);
    else this.records.set(name, after);
    effects.changed.add(name);
    if (!isRemoval && stored && isEqual(withoutStatus(stored.data), withoutStatus(after.data)))
      return;
    effects.edited.add(name);
    parents.push(after ?? stored);
  }

  private remove(name, verb) {
    const stored = this.records.get(name);
    if (stored.isDeleting) return stored;
    if (![...this.records.values()].some((one) => parentNameOf(one) === name)) return undefined;
    if (verb === 'set') throw new Rejected('removed-without-dependents');
    return { ...stored, isDeleting: true };
  }

  private write(kind, stored, verb, given) {
    if (verb === 'set' && stored?.isDeleting) throw new Rejected('being-deleted');
    const status =
      verb === 'set' && stored ? stored.data.status : (given.status ?? stored?.data.status);
    const merged = { ...(verb === 'patch' && stored.data), ...given, status };
    const data = Object.fromEntries(
      Object.entries(merged).filter(([, one]) => (one ?? null) !== null),
    );
    const parent = this.records.get(parentNameOf({ kind, data }));
    if (kind !== 'org' && parent === undefined) throw new Rejected('parent-exists');
    if (stored === undefined && parent?.isDeleting) throw new Rejected('being-deleted');
    if (stored && isEqual(stored.data, data)) return stored;
    if (stored?.isDeleting && !isEqual(withoutStatus(stored.data), withoutStatus(data)))
      throw new Rejected('being-deleted');
    if (kind === 'node') {
      const broken = this.brokenConstraint(data);
      if (broken !== null) throw new Rejected(broken);
      const binds = (option) => verb !== 'set' && this.options.has(option);
      if (binds('inside') && data.zone !== stored?.data.zone && data.zone !== parent.data.zone)
        throw new Rejected('check.inside');
      if (binds('open') && parent.data.state === 'suspended') throw new Rejected('check.open');
    }
    return { kind, data, isDeleting: stored?.isDeleting ?? false };
  }

  private brokenConstraint(node) {
    const others = this.all('node')
      .map(({ data }) => data)
      .filter((one) => one.org === node.org && nameOf('node', one) !== nameOf('node', node));
    const isSecondPrimary = (one) =>
      one.cluster === node.cluster && one.role === 'primary' && node.role === 'primary';
    const sharesWithWriter = (one) =>
      node.disk !== undefined && one.disk === node.disk && [one.mode, node.mode].includes('write');
    if (this.options.has('onePrimary') && others.some(isSecondPrimary))
      return 'unique.cluster,role';
    return this.options.has('loneWriter') && others.some(sharesWithWriter) ? 'unique.disk' : null;
  }

  private changeParents(children, effects) {
    for (const child of children) {
      const name = parentNameOf(child);
      const parent = this.records.get(name);
      const option = child.kind === 'node' ? 'includesNodes' : 'includesClusters';
      if (parent === undefined || parent.isDeleting || !this.options.has(option)) continue;
      if (!effects.changed.has(name)) effects.byChild.add(name);
      effects.changed.add(name);
      effects.edited.add(name);
      this.changeParents([parent], effects);
    }
  }
}
