import { describe, expect, it } from '@jest/globals';
import {
  BUILT_IN_KINDS,
  loosenedRules,
  parseKindDeclaration,
  validateCommand,
} from '@metad/kinds/rules';
import { checkRecordBytesPerCommand } from '../checks/work.js';
import { cell, cluster, org, resultOf, withBrokers } from '../testing/control-plane.js';
import { StateMachineHarness } from '../testing/state-machine-harness.js';

const key = (name) => ({ org: 'acme', name });

function setUp(written = cluster) {
  const log = new StateMachineHarness(BUILT_IN_KINDS);
  [log.level, log.isGathered] = [7, true];
  const apply = (written, level?) => log.kinds({ type: 'ApplyKind', written }, level);
  for (const kind of [org, cell, written]) apply(kind);
  log.send('PutOrg', { org: 'acme', clusters: 3 });
  for (const name of ['a', 'b']) log.send('PutCell', { cell: name, slots: 10 });
  const step = (command, data) => ({ command, data });
  return {
    log,
    apply,
    step,
    put: (name, more) => log.send('PutCluster', { ...key(name), ...more }),
    patch: (name, more) => log.send('PatchCluster', { ...key(name), ...more }),
    transact: (...commands) => log.send('Transaction', { commands }),
    free: () => ['a', 'b'].map((id) => log.machine.lookup('cell', 'prod', id)?.value['freeSlots']),
    changed: () => log.applied.at(-1)?.changes.map(({ kind, key }) => `${kind} ${key}`),
  };
}

describe('a record that uses room in the target of a reference', () => {
  it('is placed, resized, moved and deleted by one entry each', () => {
    const { log, put, patch, free, changed } = setUp();
    const entries = log.entries.length;
    put('x', { cell: 'a', brokers: 3 });
    expect([free(), changed()]).toEqual([
      [7, 10],
      ['cluster acme/x', 'org acme', 'cell a'],
    ]);
    patch('x', { brokers: 6 });
    expect(free()).toEqual([4, 10]);
    patch('x', { cell: 'b' });
    expect([free(), changed()]).toEqual([
      [10, 4],
      ['cluster acme/x', 'cell a', 'cell b'],
    ]);
    log.send('DeleteCluster', key('x'));
    expect([free(), log.entries.length - entries]).toEqual([[10, 10], 4]);
  });

  it('is rejected with the record that lacks the room', () => {
    const { put, patch } = setUp();
    put('x', { cell: 'a', brokers: 6 });
    expect(put('y', { cell: 'a', brokers: 6 }).outcome.rejection).toMatchObject({
      rule: 'capacity',
      details: {
        field: 'freeSlots',
        requested: 6,
        available: 4,
        target: { kind: 'cell', id: 'a' },
      },
    });
    expect(resultOf(patch('x', { brokers: 30 }))).toBe('capacity');
    for (const name of ['y', 'z']) put(name, { brokers: 1 });
    expect(put('w', { brokers: 1 }).outcome.rejection.details).toMatchObject({
      field: 'clustersLeft',
      target: { kind: 'org', id: 'acme' },
    });
  });

  it('uses nothing without the reference', () => {
    const { put, free } = setUp();
    put('x', { cell: 'a', brokers: 6 });
    put('x', { brokers: 99 });
    expect(free()).toEqual([10, 10]);
  });

  it('holds room in two targets, and needs none to cut over', () => {
    const { put, patch, free, changed } = setUp();
    put('x', { cell: 'a', brokers: 10 });
    patch('x', { movingTo: 'b' });
    expect(free()).toEqual([0, 0]);
    expect(resultOf(patch('x', { cell: 'b', movingTo: null }))).toBe('applied');
    expect([free(), changed()]).toEqual([
      [10, 0],
      ['cluster acme/x', 'cell a'],
    ]);
    expect(resultOf(patch('x', { movingTo: 'b' }))).toBe('capacity');
  });

  it('swaps with another between full targets in three steps', () => {
    const { put, transact, step, free } = setUp();
    put('x', { cell: 'a', brokers: 10 });
    put('y', { cell: 'b', brokers: 10 });
    const move = (name, cell) => step('PatchCluster', { ...key(name), cell });
    expect(resultOf(transact(move('x', 'b'), move('y', 'a')))).toBe('capacity');
    for (const [spare, x, y] of [
      [null, 'b', 'a'],
      ['missing', 'a', 'b'],
    ]) {
      expect(resultOf(transact(move('x', spare), move('y', y), move('x', x)))).toBe('applied');
      expect(free()).toEqual([0, 0]);
    }
  });

  it('counts against a target that a later step creates', () => {
    const { log, transact, step } = setUp();
    const place = (slots) =>
      transact(
        step('PutCluster', { ...key('x'), cell: 'c', brokers: 6 }),
        step('PutCell', { cell: 'c', slots }),
      );
    expect([place(5), place(8)].map(resultOf)).toEqual(['capacity', 'applied']);
    expect(log.machine.lookup('cell', 'prod', 'c').value.freeSlots).toBe(2);
  });

  it('keeps its target from shrinking and from being deleted', () => {
    const { log, put } = setUp();
    put('x', { cell: 'a', brokers: 6 });
    expect(resultOf(log.send('PatchCell', { cell: 'a', slots: 5 }))).toBe('capacity');
    expect(resultOf(log.send('DeleteCell', { cell: 'a' }))).toBe('in-use');
    expect(resultOf(put('y', { cell: 'missing', brokers: 1 }))).toBe('reference-exists');
  });

  it('returns the room in the entry of its expiry', () => {
    const { log, put, free } = setUp();
    put('x', { cell: 'a', movingTo: 'b', brokers: 6, ttlMs: 1_000 });
    log.now += 10_000;
    expect([log.expire(), free()]).toEqual([1, [10, 10]]);
  });

  it('is counted again after a snapshot', async () => {
    const { log, put } = setUp();
    put('x', { cell: 'a', movingTo: 'a', brokers: 4 });
    const { records } = await log.restored();
    const target = { kind: 'cell', namespace: 'prod', key: 'a' };
    expect(records.consumed.of(target, 'freeSlots').current).toBe(8n);
  });

  it('counts its old and its new target as work of a batch', () => {
    const { log, put } = setUp();
    put('x', { cell: 'a', brokers: 1 });
    const workOfMove = () => {
      const commands = ['x', 'y'].map((name) => ({
        command: 'PatchCluster',
        data: { ...key(name), cell: 'b' },
      }));
      const batch = validateCommand(
        log.machine.kinds.registry,
        'prod',
        'Batch',
        { data: { commands } },
        () => 1,
      );
      return checkRecordBytesPerCommand(log.machine.records, 'prod', batch, 7);
    };
    for (const name of ['a', 'b']) {
      const before = workOfMove();
      log.send('PatchCell', { cell: name, note: 'x'.repeat(50_000) });
      expect(workOfMove() - before).toBeGreaterThan(50_000);
    }
  });

  it.each([
    [7, ''],
    [8, ' <namespaces> --keep-history; start a local cluster with --gather --change-layout'],
  ])(
    'cannot be created in a spread namespace, even beside its target, at level %d',
    (level, flags) => {
      const { log, put } = setUp();
      [log.level, log.isGathered] = [level, false];
      expect(put('x', { cell: 'a', brokers: 1 }).outcome.rejection).toMatchObject({
        rule: 'namespace-gathered',
        message:
          'the kind cluster consumes capacity through a reference, which needs a gathered namespace, but prod is spread; ' +
          `set METAD_GATHERED_NAMESPACES for a new cluster, or change the layout with metad restore --gather${flags}`,
      });
    },
  );
});

describe('a count', () => {
  it('limits the children of a parent in a spread namespace too', () => {
    const { log, put } = setUp(withBrokers(undefined));
    log.isGathered = false;
    const results = ['w', 'x', 'y', 'z'].map((name) => resultOf(put(name, { brokers: 1 })));
    expect(results).toEqual(['applied', 'applied', 'applied', 'capacity']);
  });
});

describe('a change of the rule', () => {
  const refusalOf = (log) => log.machine.kinds.find('cluster').refused?.records;

  it('computes the remainders, and gives them back with the reference', () => {
    const { log, apply, put, free } = setUp(withBrokers(undefined));
    put('x', { cell: 'a', movingTo: 'b', brokers: 6 });
    for (const [written, expected] of [
      [withBrokers('cell.freeSlots'), [4, 10]],
      [withBrokers('next.freeSlots'), [10, 4]],
      [{ ...withBrokers(undefined), references: [] }, [10, 10]],
    ]) {
      apply(written);
      log.settleKinds();
      expect(free()).toEqual(expected);
    }
  });

  it('counts again if the reference gets other fields', () => {
    const through = (field) => ({
      ...withBrokers('cell.freeSlots'),
      references: [{ kind: 'cell', by: [field] }],
    });
    const { log, apply, put, free } = setUp(through('cell'));
    put('x', { cell: 'a', movingTo: 'b', brokers: 6 });
    apply(through('movingTo'));
    log.settleKinds();
    expect(free()).toEqual([10, 4]);
  });

  it('applies to writes during its check, and is refused for an overcommitted target', () => {
    const { log, apply, put, free } = setUp(withBrokers(undefined));
    for (const name of ['x', 'y']) put(name, { cell: 'a', brokers: 6 });
    apply(cluster);
    expect(resultOf(put('z', { cell: 'b', brokers: 11 }))).toBe('capacity');
    log.settleKinds();
    expect(refusalOf(log)).toMatchObject([
      { kind: 'cell', reason: 'cell a would have freeSlots -2' },
    ]);
    expect(free()).toEqual([10, 10]);
  });

  it('is refused while a spread namespace has records', () => {
    const { log, apply, put } = setUp(withBrokers(undefined));
    log.isGathered = false;
    put('x', { brokers: 1 });
    apply(cluster);
    expect(resultOf(put('y', { brokers: 1 }))).toBe('namespace-gathered');
    log.settleKinds();
    expect(refusalOf(log)).toMatchObject([
      { id: 'acme/x', reason: expect.stringMatching(/spread/) },
    ]);
  });

  it('cannot remove a remainder that is consumed', () => {
    const { apply } = setUp();
    const { freeSlots: _, ...fields } = cell.fields;
    expect(() => apply({ ...cell, fields })).toThrow(/field brokers of kind cluster consumes it/);
    expect(() => apply({ ...org, fields: {} })).toThrow(/while the kind cluster consumes it/);
  });

  it('loosens the kind only if a use ends', () => {
    const parse = (written) => parseKindDeclaration(written, [parseKindDeclaration(org, [])]);
    const loosened = (written) =>
      loosenedRules(parse(cluster), parse(written)).map((one) => one.field);
    expect(loosened(withBrokers(['next.freeSlots', 'cell.freeSlots']))).toEqual([]);
    expect(loosened(withBrokers('cell.freeSlots'))).toEqual(['fields.brokers.consumes']);
    expect(loosened({ ...cluster, consumes: undefined })).toEqual(['consumes']);
  });
});

describe('a declaration', () => {
  const plain = { ...withBrokers(undefined), consumes: undefined, references: undefined };
  const consuming = (consumes, references?) => ({
    ...withBrokers(consumes),
    consumes: undefined,
    references,
  });
  const toCell = { kind: 'cell', by: ['cell'] };

  it.each([
    [consuming('cell.freeSlots'), /add \{ kind: cell, by: \[<field>\] \} to references/],
    [{ ...consuming('freeSlots', [toCell]), parent: undefined }, /write cell\.freeSlots/],
    [consuming('cell.freeSlots', [{ ...toCell, as: 'home' }]), /write home\.freeSlots/],
    [consuming('cell.slots', [toCell]), /of cell that has remainderOf; it has freeSlots/],
    [consuming('cell.freeSlots', [toCell, { ...toCell, by: ['movingTo'] }]), /several references/],
    [consuming(['clustersLeft', 'org.clustersLeft']), /names clustersLeft twice/],
    [consuming([]), /must name a remainder/],
    [consuming(7), /or be a list/],
    [consuming(Array.from({ length: 9 }, (_, at) => `r${at}`)), /at most 8/],
  ])('is rejected with the remedy (%#)', (written, reason) => {
    expect(() => setUp(written)).toThrow(reason);
  });

  it.each([
    consuming('cell.freeSlots', [toCell]),
    consuming(['clustersLeft']),
    { ...plain, consumes: 'clustersLeft' },
    { ...plain, references: [{ ...toCell, as: 'home' }] },
  ])('needs feature level 7 for a new form (%#)', (written) => {
    expect(() => setUp(plain).apply(written, 6)).toThrow(/feature level 7/);
  });

  it('keeps the meaning and the level of a prefix that names an ancestor and a reference', () => {
    const { log, apply, put } = setUp(plain);
    apply(consuming('org.clustersLeft', [{ kind: 'org', by: ['cell'] }]), 5);
    log.settleKinds();
    log.send('PutOrg', { org: 'other', clusters: 9 });
    put('x', { cell: 'other', brokers: 2 });
    const left = ['acme', 'other'].map((id) => log.machine.lookup('org', 'prod', id).value);
    expect(left).toMatchObject([{ clustersLeft: 1 }, { clustersLeft: 9 }]);
  });
});
