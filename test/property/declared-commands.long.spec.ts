// Standard writes are the model for declared commands: one cluster gets random declared commands, a
// second one gets the writes whose values the test has computed, and both must answer and store the same.
import { beforeAll, describe, expect, it } from '@jest/globals';
import { loadKeyHashFunction } from '@metad/contract';
import { seededRandom } from '@metad/foundation';
import { DrivenPartitions } from '../fixtures/driven-partitions.js';

// METAD_SCHEDULES sets the number of seeds in each layout.
const seeds = Number(process.env['METAD_SCHEDULES'] ?? 4);
const about = 'A kind';
const optional = (type, more = {}) => ({ type, optional: true, ...more });
const STATES = ['new', 'ready', 'gone'];
const [ORGS, CELLS, NAMES] = [
  ['o1', 'o2', 'o3'],
  ['a', 'b', 'c'],
  ['p', 'q', 'r'],
];

const capacity = { slots: { type: 'integer' }, free: { type: 'integer', remainderOf: 'slots' } };
const org = { kind: 'org', about, key: ['org'], cascade: true, fields: capacity };
const cell = {
  kind: 'cell',
  about,
  key: ['cell'],
  fields: { ...capacity, open: { type: 'boolean' } },
};

/** `revision` varies what a pending change adds or removes: a check, a constraint and a computed field. */
const siteKind = ({ isGathered, expires, commands }, revision) => ({
  kind: 'site',
  about,
  key: ['org', 'name'],
  parent: { kind: 'org', by: ['org'], required: true },
  references: [
    {
      kind: 'cell',
      by: ['cell'],
      ...(isGathered && { whenSet: { open: { rule: 'target.open' } } }),
    },
  ],
  ...(isGathered && { consumes: 'cell.free' }),
  ...(expires ? { ttl: 'optional' } : { finalizers: ['dns'], reconciled: true }),
  owner: true,
  unique: [['org', 'port']],
  ...(!expires && { uniqueInNamespace: revision % 3 === 1 ? ['host', 'port'] : ['host'] }),
  checks: {
    small: { rule: `self.size != ${revision % 2 === 0 ? 4 : 3}` },
    gentle: { rule: 'self.size + 2 >= oldSelf.size' },
  },
  fields: {
    cell: optional('id'),
    size: { type: 'integer', min: 0, default: 1, consumes: 'org.free' },
    port: optional('integer'),
    host: optional('text'),
    region: optional('text', { immutable: true }),
    state: {
      type: 'enum',
      values: STATES,
      default: 'new',
      moves: { new: ['ready'], ready: ['gone'] },
    },
    gb: optional('integer', { from: '(self.mb + 9) / 10' }),
    mb: optional('integer', { from: 'self.gb * 10' }),
    limits: optional('object', { fields: { cpu: optional('integer'), disk: optional('integer') } }),
    touchedAt: optional('time'),
    password: optional('text', { secret: true }),
    ...Object.fromEntries(
      Array.from({ length: revision >> 1 }, (_, at) => [
        `label${at}`,
        optional('text', { from: "self.name + '-' + self.state" }),
      ]),
    ),
  },
  commands,
});

/** Sets a field to an input of another name. The names are those that the server reads in other commands. */
const copy = (field, name, declaration, values) => ({
  set: { [field]: `input.${name}` },
  input: { [name]: declaration },
  values: { [name]: declaration.optional ? [...values, undefined] : values },
  patch: (input) => ({ [field]: input[name] }),
});
const constant = (field, source, value) => ({
  set: { [field]: source },
  patch: () => ({ [field]: value }),
});

/** For each field, the ways to set it. `patch` gives the equal patch. */
const ASSIGNMENTS = [
  [copy('cell', 'kind', optional('id'), [...CELLS, 'none']), constant('cell', null, null)],
  [
    copy('size', 'cell', { type: 'integer' }, [0, 1, 2, 3, 4]),
    {
      readsSelf: true,
      set: { size: '(self.size + input.by) % 6' },
      input: { by: { type: 'integer', default: 1 } },
      values: { by: [0, 2, undefined] },
      patch: ({ by = 1 }, self) => ({ size: (self.size + by) % 6 }),
    },
  ],
  [copy('port', 'ttlMs', { type: 'integer' }, [1, 2, 3]), constant('port', 1, 1)],
  [copy('host', 'owner', optional('text'), ['x', 'y', 'z']), constant('host', null, null)],
  [copy('region', 'id', optional('text'), ['eu', 'eu', 'us'])],
  [
    copy('state', 'commands', { type: 'enum', values: STATES }, STATES),
    constant('state', 'ready', 'ready'),
  ],
  [copy('gb', 'mb', { type: 'integer' }, [1, 2]), copy('mb', 'gb', { type: 'integer' }, [11, 20])],
  [
    {
      ...copy('limits.cpu', 'cpu', { type: 'integer' }, [1, 2]),
      patch: ({ cpu }) => ({ limits: { cpu } }),
    },
    constant('limits', null, null),
  ],
  [
    {
      set: { touchedAt: 'now' },
      patch: (_, __, now) => ({ touchedAt: new Date(now).toISOString() }),
    },
  ],
];
const TTL = [
  copy('ttlMs', 'finalizer', { type: 'integer' }, [2_000, 9_000]),
  constant('ttlMs', null, null),
];

const merged = (parts, name) => Object.assign({}, ...parts.map((part) => part[name]));
const withoutValues = (data, ...dropped) =>
  Object.fromEntries(Object.entries(data).filter(([, value]) => !dropped.includes(value)));

class Comparison {
  readonly reached = new Set();
  private readonly random;
  private readonly commands;
  private readonly options;
  private readonly clusters;
  private revision = 0;

  constructor(seed, isGathered) {
    this.random = seededRandom(seed);
    const expires = seed % 2 === 0;
    const effects = ['create', 'create', 'delete', ...Array(9).fill('update')];
    this.commands = effects.map((effect, at) => this.drawCommand(`Run${at}`, effect, expires));
    const commands = Object.fromEntries(this.commands.map(({ name, written }) => [name, written]));
    this.options = { isGathered, expires, commands };
    this.clusters = [0, 1].map(() => new DrivenPartitions(isGathered));
    for (const cluster of this.clusters) cluster.declare(org, cell, siteKind(this.options, 0));
  }

  async run() {
    for (const name of ORGS) await this.compare(same('PutOrg', { org: name, slots: 5 }));
    for (const name of CELLS)
      await this.compare(same('PutCell', { cell: name, slots: 2, open: true }));
    for (let round = 0; round < 300; round += 1) {
      const choice = this.random.below(40);
      if (choice === 0) await this.changeKind();
      else if (choice < 3) for (const one of this.clusters) await one.advance(1_000);
      else await this.compare(this.drawRequest());
      const [declared, standard] = this.clusters.map(({ logs }) =>
        logs.map(({ machine }) => machine.digest()),
      );
      expect(declared).toEqual(standard);
    }
    for (const { origin } of this.clusters[0].changes) this.reached.add(origin?.cause);
  }

  private pick = (list) => list[this.random.below(list.length)];

  private drawCommand(name, effect, expires) {
    const fields = [...ASSIGNMENTS, ...(expires ? [TTL] : [])];
    const chosen = new Set(effect === 'delete' ? [] : [1, 2].map(() => this.pick(fields)));
    const parts = [...chosen].map((ways) =>
      this.pick(ways.filter(({ readsSelf }) => effect === 'update' || !readsSelf)),
    );
    const hasRequirement = effect !== 'create' && this.random.below(4) === 0;
    const written = {
      effect,
      input: merged(parts, 'input'),
      ...(effect !== 'delete' && { set: merged(parts, 'set') }),
      ...(hasRequirement && { require: { used: { rule: 'self.size != 2' } } }),
      event: `${name}Done`,
    };
    return { name, effect, parts, hasRequirement, written };
  }

  private async changeKind() {
    const isPending = this.clusters[0].kinds.find('site').next !== undefined;
    if (!isPending) this.revision += 1;
    for (const cluster of this.clusters) {
      if (isPending) await cluster.finishStep('site');
      else cluster.declare(siteKind(this.options, this.revision));
    }
  }

  private drawRequest() {
    /** The sizes of the sites that the earlier steps have written. Null stands for a removed site. */
    const sizes = new Map();
    const type = this.pick(['single', 'single', 'single', 'Batch', 'Transaction']);
    if (type === 'single')
      return this.random.below(3) === 0
        ? this.drawOtherWrite()
        : this.drawStep(this.pick(ORGS), sizes);
    const home = this.pick(ORGS);
    const steps = Array.from({ length: 2 + this.random.below(2) }, () =>
      this.drawStep(type === 'Batch' ? home : this.pick(ORGS), sizes),
    );
    return [0, 1].map((at) => ({
      command: type,
      data: { commands: steps.map((pair) => pair[at]) },
    }));
  }

  /** Returns a declared command and the equal standard write. */
  private drawStep(parent, sizes) {
    const key = { org: parent, name: this.pick(NAMES) };
    const id = `${parent}/${key.name}`;
    const record = this.clusters[1].find('site', id);
    const size = sizes.has(id) ? sizes.get(id) : (record?.value.size ?? null);
    const fits = ({ effect }) => (effect === 'create') === (size === null);
    const { name, effect, parts, hasRequirement } = this.pick(
      this.random.below(10) === 0 ? this.commands : this.commands.filter(fits),
    );
    const drawn = Object.entries(merged(parts, 'values')).map(([input, all]) => [
      input,
      this.pick(all),
    ]);
    const input = withoutValues(Object.fromEntries(drawn), undefined);
    const { now } = this.clusters[1];
    const patches = parts.map(({ patch }) => patch(input, { size: size ?? 0 }, now));
    const data = withoutValues(Object.assign({ ...key }, ...patches), undefined);
    const declared = { command: name, data: { ...key, ...input } };
    if (hasRequirement && size === 2)
      return [declared, { command: 'PatchSite', data: key, expect: { version: 2 ** 40 } }];
    if (effect === 'delete') {
      if (this.options.expires) sizes.set(id, null);
      return [declared, { command: 'DeleteSite', data }];
    }
    if (effect === 'create' || size !== null) sizes.set(id, data.size ?? size ?? 1);
    return effect === 'update'
      ? [declared, { command: 'PatchSite', data }]
      : [
          declared,
          { command: 'PutSite', data: withoutValues(data, null), expect: { absent: true } },
        ];
  }

  private drawOtherWrite() {
    const key = { org: this.pick(ORGS), name: this.pick(NAMES) };
    const password = `sealed:00000001:${this.pick(['a', 'b']).repeat(22)}`;
    const putCell = same('PutCell', {
      cell: this.pick(CELLS),
      slots: 2,
      open: this.random.below(3) > 0,
    });
    const putOrg = same('PutOrg', { org: key.org, slots: 5 });
    const release = same('ReleaseSite', { ...key, owner: 'ann' });
    const finalize = this.options.expires
      ? release
      : same('FinalizeSite', { ...key, finalizer: 'dns' });
    return this.pick([
      ...[putCell, putOrg, finalize].flatMap((one) => [one, one, one]),
      release,
      same('DeleteCell', { cell: this.pick(CELLS) }),
      same('DeleteOrg', { org: key.org }),
      same('PatchSite', { ...key, password }),
      same('ClaimSite', { ...key, owner: 'ann', ttlMs: 4_000 }),
    ]);
  }

  private async compare(requests) {
    const answers = [];
    for (const [at, { command, data, ...envelope }] of requests.entries())
      answers.push(describeOutcome(await this.clusters[at].send(command, data, envelope)));
    expect([requests, answers[0]]).toEqual([requests, answers[1]]);
    if (requests[0] === requests[1]) return;
    const { rule, check, changed } = answers[0];
    const { command } = requests[0];
    this.reached.add(check ?? rule ?? (changed ? command.replace(/\d+$/, '') : 'noop'));
    if (this.clusters[0].kinds.find('site').next !== undefined) this.reached.add('pending');
  }
}

const same = (command, data) => Array(2).fill({ command, data });

/** A batch merges only standard writes, so its events may differ. The digests compare their result. */
function describeOutcome({ accepted, changed, version, record, rejection }) {
  if (accepted) return { changed, version, record };
  const { rule, code, details: { at, check, fields } = {} } = rejection;
  if (check === 'used' || rule === 'expect-version') return { rule: 'require', at };
  return { rule, code, at, check, fields };
}

beforeAll(loadKeyHashFunction);

describe.each([
  ['spread', false],
  ['gathered', true],
])('in a %s namespace, random declared commands', (_, isGathered) => {
  it(
    'have the results of the equal standard writes',
    async () => {
      const reached = new Set();
      for (let seed = 1; seed <= seeds; seed += 1) {
        const comparison = new Comparison(seed, isGathered);
        await comparison.run().catch((cause) => {
          throw new Error(`seed ${seed} failed`, { cause });
        });
        for (const one of comparison.reached) reached.add(one);
      }
      const expected = [
        ...[
          'Run',
          'Batch',
          'Transaction',
          'noop',
          'pending',
          'require',
          'record-exists',
          'expect-absent',
        ],
        ...[
          'parent-exists',
          'reference-exists',
          'capacity',
          'unique',
          'small',
          'gentle',
          'moves',
          'immutable',
        ],
        ...['being-deleted', 'removed-unowned', 'remainder', 'cascade', 'expiry', 'rewrite'],
        ...(isGathered ? ['open'] : []),
      ];
      expect(expected.filter((one) => !reached.has(one))).toEqual([]);
    },
    seeds * 30_000,
  );
});
