// Runs random histories on three partitions and on a plain model. Every request must have the same outcome
// in both, and must change the version and the generation of exactly the same records.
import { beforeAll, expect, it } from '@jest/globals';
import { loadKeyHashFunction } from '@metad/contract';
import { desiredStateOf, keyFieldsOf, toPascalCase, withoutManagedFields } from '@metad/kinds';
import { parseImportLine } from '@metad/metactl/import/import-line.js';
import { Importer } from '@metad/metactl/import/importer.js';
import { LineSender } from '@metad/metactl/import/line-sender.js';
import { SecretLineDetector } from '@metad/metactl/import/secret-lines.js';
import { KindDeclarationResolver } from '@metad/metactl/session/kind-declaration-resolver.js';
import { buildRevertRequest } from '@metad/metactl/undo/changed-record.js';
import { executeUndoPlan } from '@metad/metactl/undo/execute-plan.js';
import { planUndo } from '@metad/metactl/undo/plan.js';
import { selectReverts } from '@metad/metactl/undo/select-reverts.js';
import { rejectionToError, toApiRecordBody, toCommandReply } from '@metad/state-machine';
import fc from 'fast-check';
import { DrivenPartitions } from '../fixtures/driven-partitions.js';
import { testSeed } from '../fixtures/share.js';
import {
  AggregatesModel,
  declarationsWith,
  Effects,
  KEYS,
  nameOf,
  OPTIONS,
} from './aggregates.model.js';

const ttlMs = 5_000;
const scope = { incarnation: 'aa', partition: 1 };
/** These two organizations are in different partitions of a spread namespace, which the test checks. */
const ORGS = ['acme', 'bolt'];

const mostly = (usual, rare) => fc.constantFrom(usual, usual, usual, rare);
const org = { org: mostly(...ORGS) };
const cluster = { ...org, cluster: mostly('c1', 'c2') };
const node = { ...cluster, name: fc.constantFrom('n1', 'n2', 'n3') };
const FIELDS = {
  org: { note: fc.nat(1) },
  cluster: { state: mostly('active', 'suspended'), zone: mostly('a', 'b') },
  node: {
    zone: mostly('a', 'b'),
    role: fc.constantFrom('primary', 'standby'),
    mode: fc.constantFrom('read', 'write'),
    disk: fc.constantFrom('d1', 'd1', 'd2', undefined),
    ttlMs: fc.constantFrom(undefined, undefined, undefined, undefined, ttlMs),
  },
};

const command = (name, data, weight) => ({
  weight,
  arbitrary: data.map((one) => ({ command: name, data: JSON.parse(JSON.stringify(one)) })),
});
const patchOf = (key, fields) =>
  fc.record({ ...key, ...fields }, { requiredKeys: Object.keys(key) });
const step = fc.oneof(
  command('PutOrg', fc.record({ ...org, ...FIELDS.org }), 2),
  command('DeleteOrg', fc.record(org), 1),
  command('PutCluster', fc.record({ ...cluster, ...FIELDS.cluster }), 8),
  command('PatchCluster', patchOf(cluster, { status: fc.nat(3) }), 3),
  command(
    'PatchCluster',
    fc.record({ ...cluster, state: fc.constantFrom('active', 'suspended') }),
    4,
  ),
  command('DeleteCluster', fc.record(cluster), 2),
  command('PutNode', fc.record({ ...node, ...FIELDS.node }), 20),
  command('PatchNode', patchOf(node, FIELDS.node), 14),
  command('DeleteNode', fc.record(node), 4),
);
const action = (weight, type, value = fc.constant(null)) => ({
  weight,
  arbitrary: fc.tuple(fc.constant(type), value),
});
const history = fc.array(
  fc.oneof(
    action(20, 'send', step),
    action(6, 'transact', fc.array(step, { minLength: 2, maxLength: 4 })),
    action(3, 'guard', fc.tuple(fc.array(step, { maxLength: 2 }), fc.constantFrom(0, 0, 1))),
    action(3, 'advance'),
    action(2, 'toggle', fc.constantFrom(...OPTIONS)),
    action(2, 'toggle', fc.constantFrom('onePrimary', 'loneWriter')),
    action(3, 'mark'),
    action(3, 'undo', fc.boolean()),
    action(1, 'import'),
    action(1, 'restart'),
    action(1, 'restore'),
  ),
  { minLength: 30, maxLength: 60 },
);

const ruleOf = ({ rule, details }) =>
  rule === 'check' || rule === 'unique' ? `${rule}.${details.check ?? details.fields}` : rule;

class Run {
  readonly partitions;
  private model;
  private marked;
  /** The importer and the undo send requests concurrently. */
  private queue = Promise.resolve();

  constructor(
    isGathered,
    options,
    private readonly seen,
  ) {
    this.partitions = new DrivenPartitions(isGathered, 11);
    this.model = new AggregatesModel(new Set(options));
    this.partitions.declare(...Object.values(declarationsWith(this.model.options)));
  }

  async start() {
    for (const org of ORGS) {
      await this.send({ command: 'PutOrg', data: { org, note: 0 } });
      const data = { org, cluster: 'c1', state: 'active', zone: 'a' };
      await this.send({ command: 'PutCluster', data });
      const node = { org, cluster: 'c1', zone: 'a', mode: 'read', disk: 'd1' };
      await this.send({ command: 'PutNode', data: { ...node, name: 'n1', role: 'primary' } });
      await this.send({ command: 'PutNode', data: { ...node, name: 'n2', role: 'standby' } });
    }
    await this.mark();
  }

  send(request) {
    const outcome = this.queue.then(() => this.compare(request));
    this.queue = outcome.then(() => undefined);
    return outcome;
  }

  transact(commands) {
    return this.send({ command: 'Transaction', data: { commands } });
  }

  /** Checks the generation of a cluster after other steps. An `offset` makes the expected one wrong. */
  guard([steps, offset]) {
    const generation = (this.stored().get('cluster acme/c1')?.value.generation ?? 1) + offset;
    const data = { kind: 'cluster', id: 'acme/c1' };
    return this.transact([...steps, { command: 'check', data, expect: { generation } }]);
  }

  async advance() {
    const before = this.stored();
    await this.partitions.advance(2 * ttlMs);
    for (let depth = 0; depth < 4; depth += 1) await this.partitions.advance(0);
    const effects = this.model.advance();
    if (effects.changed.size > 0) this.seen.add('a parent changed by time');
    this.expectEffects(before, effects);
  }

  async toggle(option) {
    const before = this.stored();
    const kind = { includesNodes: 'cluster', includesClusters: 'org' }[option] ?? 'node';
    const options = new Set(this.model.options);
    if (!options.delete(option)) options.add(option);
    this.partitions.declare(declarationsWith(options)[kind]);
    while (await this.partitions.finishStep(kind));
    const isAccepted = this.partitions.kinds.find(kind).refused === undefined;
    expect(isAccepted).toBe(this.model.toggle(option));
    if (!isAccepted) this.seen.add('a refused constraint');
    const effects = new Effects();
    for (const { data } of option === 'reconciledNodes' ? this.model.all('node') : [])
      for (const names of [effects.changed, effects.edited]) names.add(nameOf('node', data));
    this.expectEffects(before, effects);
  }

  async mark() {
    const restore = await this.partitions.backUp();
    this.marked = { restore, model: this.model.copy(), stored: this.stored() };
  }

  async restore() {
    await this.marked.restore();
    this.model = this.marked.model.copy();
    this.expectEffects(this.marked.stored, new Effects());
  }

  /** Replaces the state machines with ones that have loaded a snapshot, and so have rebuilt their indexes. */
  async restart() {
    const before = this.stored();
    await (
      await this.partitions.backUp()
    )();
    this.expectEffects(before, new Effects());
  }

  /** Returns to the mark. With `isOneBatch`, the undo believes that one transaction made all changes. */
  async undo(isOneBatch) {
    const [then, now] = [this.marked.stored, this.stored()];
    const bodyOf = (record) => (record ? toApiRecordBody(record) : null);
    const changed = [...new Map([...then, ...now])].map(([name, { kind, key: id }]) => {
      const states = { before: bodyOf(then.get(name)), now: bodyOf(now.get(name)) };
      return { kind, namespace: 'prod', id, ...states, last: {} };
    });
    const changes = changed.map((record) => ({ ...record, version: Infinity }));
    const sender = (send) => async (request) => {
      const { data, expect: expected } = buildRevertRequest(request);
      const name = request.steps.length > 1 ? 'Transaction' : 'SetRecord';
      const outcome = await send({ command: name, data, expect: expected });
      return outcome.accepted ? null : rejectionToError(outcome, scope);
    };
    const kinds = new Map(this.partitions.kinds.declarations.map((one) => [one.kind, one]));
    const batches = isOneBatch ? [{ namespace: 'prod', changes }] : [];
    const plan = await planUndo(selectReverts(changed, kinds), batches, {
      readRemainder: async () => Infinity,
      readDetours: async () => [],
      listChildren: async () => [],
      readTarget: async ({ kind, id }) => {
        const data = this.partitions.find(kind, id)?.value;
        return data ? { kind: kinds.get(kind), data } : null;
      },
      dryRun: sender(({ command, data, expect }) =>
        this.partitions.send(command, data, { expect, dryRun: true }),
      ),
    });
    const refused = await executeUndoPlan(
      plan,
      sender((request) => this.send(request)),
    );
    // The undo's own writes of children must not fail its preconditions on their parents.
    expect(refused.map(({ reason }) => reason)).not.toContain('it changed meanwhile');
    const hasSameRules = OPTIONS.every(
      (one) => this.model.options.has(one) === this.marked.model.options.has(one),
    );
    if (plan.conflicts.length === 0 && hasSameRules) expect(refused).toEqual([]);
    const conflicts = [...plan.conflicts, ...refused].map(({ record }) => record.id);
    const desiredIn = ({ records }, { kind, id }) => {
      const record = records.get(`${kind} ${id}`);
      return record?.isDeleting === false ? desiredStateOf(kinds.get(kind), record.data) : null;
    };
    for (const record of changed.filter(({ id }) => !conflicts.includes(id)))
      expect(desiredIn(this.model, record)).toEqual(desiredIn(this.marked.model, record));
    if (plan.rounds.flat().length > 1) this.seen.add('an undo of several requests');
    if (plan.conflicts.some(({ reason }) => reason.includes('the condition')))
      this.seen.add('an undo against a condition');
  }

  /** Imports an export that was made at the mark. */
  async import() {
    const records = Object.keys(KEYS).flatMap((kind) => this.marked.model.all(kind));
    async function* lines() {
      for (const [at, { kind, data }] of records.entries())
        yield parseImportLine(at + 1, JSON.stringify({ kind, data }), 'prod');
    }
    const kinds = new KindDeclarationResolver(async (_, { kind }) => ({
      declaration: this.declarationOf(kind),
    }));
    const target = {
      command: async (_, command, { data, expect }) => {
        const outcome = await this.send({ command, data, expect });
        if (outcome.accepted && outcome.changed) this.seen.add('an import');
        return toCommandReply({ duplicate: false, outcome }, scope);
      },
    };
    const ignore = () => undefined;
    const failures = [];
    const events = { onRejected: ignore, onSkipped: ignore, onProgress: ignore };
    const options = { concurrency: 8, failFast: false, readRecord: async () => null, salt: 's' };
    await new Importer(
      new LineSender(target, kinds, { label: '', dryRun: false }),
      kinds,
      { ...options, secrets: new SecretLineDetector(kinds, target) },
      { ...events, onFailed: (...all) => failures.push(all), onState: async () => undefined },
      null,
    ).run(lines());
    await this.queue;
    expect(failures).toEqual([]);
  }

  private async compare({ command, data, expect: expected }) {
    const before = this.stored();
    const known = new Set(this.partitions.changes);
    const steps = data.commands ?? [{ command, data, expect: expected }];
    const holds = (name, field, wanted, effects) =>
      field === 'version'
        ? before.get(name)?.version === wanted && !effects.changed.has(name)
        : before.get(name)?.value.generation === wanted && !effects.edited.has(name);
    const outcome = await this.partitions.send(command, data, { expect: expected });
    const result = outcome.accepted ? 'accepted' : ruleOf(outcome.rejection);
    const predicted = this.predict(steps, holds, outcome, result);
    expect([steps, result]).toEqual([steps, predicted instanceof Effects ? 'accepted' : predicted]);
    this.seen.add(result);
    const effects = outcome.accepted ? predicted : new Effects();
    this.expectEffects(before, effects);
    const byChild = this.partitions.changes
      .filter((change) => !known.has(change) && change.origin?.cause === 'child')
      .map(({ kind, key }) => `${kind} ${key}`);
    expect(byChild.sort()).toEqual([...effects.byChild].sort());
    if (new Set(byChild.filter((name) => name.startsWith('org'))).size > 1)
      this.seen.add('parents in two organizations');
    return outcome;
  }

  /** If steps of both organizations fail, a spread namespace reports the one in its first partition. */
  private predict(steps, holds, outcome, result) {
    const parsed = steps.map((one) => this.parse(one));
    const predicted = this.model.run(parsed, holds);
    if (outcome.accepted || predicted instanceof Effects || predicted === result) return predicted;
    const { org } = parsed[outcome.rejection.details?.at ?? 0].key;
    const ofOrg = parsed.filter(({ key }) => key.org === org);
    return this.model.copy().run(ofOrg, holds);
  }

  private parse({ command, data, expect }) {
    if (command === 'SetRecord' || command === 'check') {
      const key = keyFieldsOf(this.declarationOf(data.kind), data.id);
      const verb = command === 'check' ? command : 'set';
      return { verb, kind: data.kind, key, data: data.data, expect };
    }
    const kind = Object.keys(KEYS).find((one) => command.endsWith(toPascalCase(one)));
    return { verb: command.slice(0, -kind.length).toLowerCase(), kind, key: data, data, expect };
  }

  private expectEffects(before, { changed, edited }) {
    const after = this.stored();
    const contents = [...after].map(([name, { kind, value }]) => {
      const data = withoutManagedFields(this.declarationOf(kind), value);
      return [name, { kind, data, isDeleting: 'deletingAt' in value }];
    });
    expect(Object.fromEntries(contents)).toEqual(Object.fromEntries(this.model.records));
    const growthOf = (read) =>
      [...after].flatMap(([name, record]) => {
        const growth = (read(record) ?? 0) - (read(before.get(name)) ?? 0);
        return read(record) === undefined || growth === 0
          ? []
          : [growth > 0 ? name : `${name} fell`];
      });
    const existing = (names, read) =>
      [...after.keys()].filter((name) => names.has(name) && read(after.get(name)));
    for (const [names, read] of [
      [changed, (record) => record?.version],
      [edited, (record) => record?.value.generation],
    ])
      expect(growthOf(read)).toEqual(existing(names, read));
  }

  private stored() {
    const records = this.partitions.logs.flatMap(({ machine }) => [...machine.records.records()]);
    return new Map(records.map((record) => [`${record.kind} ${record.key}`, record]));
  }

  private declarationOf(kind) {
    return this.partitions.kinds.registry.kind(kind).declaration;
  }
}

beforeAll(loadKeyHashFunction);

it.each([
  ['spread', false],
  ['gathered', true],
])('obeys the model in a %s namespace', async (_layout, isGathered) => {
  const seen = new Set();
  const options = fc.subarray(OPTIONS, { minLength: 4 });
  const property = fc.asyncProperty(options, history, async (first, actions) => {
    const run = new Run(isGathered, first, seen);
    await run.start();
    const used = run.partitions.logs.filter(({ machine }) => machine.records.size > 0);
    expect(used).toHaveLength(isGathered ? 1 : 2);
    for (const [type, value] of actions) await run[type](value);
    for (const log of run.partitions.logs) log.checkReplay();
  });
  const numRuns = Number(process.env['METAD_PROPERTY_RUNS'] ?? 60);
  await fc.assert(property, { seed: testSeed, numRuns, endOnFailure: true, unbiased: true });
  const wanted = [
    ...['check.inside', 'check.open', 'unique.cluster,role', 'unique.disk', 'being-deleted'],
    ...['expect-field', 'a parent changed by time', 'a refused constraint', 'an import'],
    ...['an undo of several requests', 'an undo against a condition'],
    'parents in two organizations',
  ];
  expect(wanted.filter((one) => !seen.has(one))).toEqual([]);
});
