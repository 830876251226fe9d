import { describe, expect, it } from '@jest/globals';
import { MetadError, type RecordBody } from '@metad/contract';
import { BUILT_IN_DECLARATIONS, type KindDeclaration } from '@metad/kinds';
import { executeUndoPlan } from './execute-plan.js';
import { planUndo } from './plan.js';
import { buildUndoReport } from './report.js';
import type { ChangedRecord } from './changed-record.js';

const pool = {
  kind: 'pool',
  key: ['tenantId', 'pool'],
  parent: { kind: 'resource', by: ['tenantId'] },
  fields: {},
  events: {},
};
const kinds = new Map<string, KindDeclaration>(
  [...BUILT_IN_DECLARATIONS, pool as unknown as KindDeclaration].map((one) => [one.kind, one]),
);

type Data = Readonly<Record<string, unknown>>;

const at = '2026-12-22T14:00:00.000Z';
const bodyOf = (kind: string, id: string, data: Data | null, owner?: string): RecordBody | null =>
  data && {
    kind,
    id,
    data,
    namespace: 'prod',
    version: 7,
    createdAt: at,
    updatedAt: at,
    ...(owner !== undefined && { owner }),
  };

const expired = { type: 'InstanceExpired', at };

function changed(
  [kind, id]: readonly [string, string],
  before: Data | null,
  now: Data | null,
  more: Partial<ChangedRecord> = {},
): ChangedRecord {
  const [was, is] = [before, now].map((data) => bodyOf(kind, id, data)) as [never, never];
  const last = { type: 'Changed', at, actor: 'ann' };
  return { kind, id, namespace: 'prod', before: was, now: is, last, ...more };
}

describe('an undo plan', () => {
  it('deletes children first and restores parents first', () => {
    const came = ['tenant', 'resource', 'pool'].map((kind) => changed([kind, 'new'], null, {}));
    const left = ['pool', 'resource', 'tenant'].map((kind) => changed([kind, 'old'], {}, null));
    const { rounds } = planUndo([...came, ...left], kinds);
    expect(rounds.map((round) => round.map(({ kind, id }) => `${kind} ${id}`))).toEqual([
      ['pool new'],
      ['resource new'],
      ['tenant new'],
      ['tenant old'],
      ['resource old'],
      ['pool old'],
    ]);
  });

  it.each<[string, ChangedRecord, string | null]>([
    ['is back already', changed(['tenant', 'a'], { cell: 'x' }, { cell: 'x' }), null],
    [
      ...(['is of a kind that is gone', changed(['flag', 'a'], {}, null)] as const),
      'there is no kind flag any more',
    ],
    [
      'was changed by another one',
      changed(['tenant', 'a'], {}, { cell: 'x' }, { other: { type: 'TenantPlaced', at } }),
      `the cluster changed it at ${at} (TenantPlaced)`,
    ],
    [
      'has come to its end',
      changed(['instance', 'a/i'], {}, null, { last: expired, other: expired }),
      'its time to live is over',
    ],
    [
      'somebody owns',
      changed(['resource', 'a/b'], null, {}, { now: bodyOf('resource', 'a/b', {}, 'eve') }),
      'eve owns it',
    ],
    [
      'is older than its history',
      changed(['tenant', 'a'], null, {}, { isUnknown: true }),
      'what it was is not known: its history begins later',
    ],
  ])('skips a record that %s', (_what, record, reason) => {
    const { rounds, conflicts } = planUndo([record], kinds);
    expect(rounds).toEqual([]);
    expect(conflicts.map((one) => one.reason)).toEqual(reason === null ? [] : [reason]);
  });

  it('does not revive a record that was already being deleted', () => {
    const job = { kind: 'job', fields: {}, events: {}, finalizers: ['cloud'] } as never;
    const plan = planUndo(
      [changed(['job', 'a'], { deletingAt: at }, null)],
      new Map([['job', job]]),
    );
    expect(plan).toMatchObject({ rounds: [], conflicts: [] });
  });

  it('reports the differing fields and the unchanged owner', () => {
    const [was, is] = [
      { node: 'n1', labels: {} },
      { node: 'n2', labels: {}, type: 'db' },
    ];
    const now = bodyOf('resource', 'a/b', is, 'eve');
    const plan = planUndo([changed(['resource', 'a/b'], was, is, { now })], kinds);
    const record = { kind: 'resource', namespace: 'prod', id: 'a/b' };
    const differs = { now: { node: 'n2', type: 'db' }, then: { node: 'n1' } };
    const owner = 'eve stays the owner, not nobody';
    expect(buildUndoReport(plan)).toEqual([{ ...record, ...differs, owner }]);
    const refused = [{ record: plan.rounds[0]?.[0] as ChangedRecord, reason: 'so' }];
    expect(buildUndoReport(plan, refused)).toEqual([{ ...record, ...differs, conflict: 'so' }]);
  });
});

describe('executing an undo', () => {
  const records = ['a', 'b', 'c'].map((id) => ({
    ...changed(['tenant', id], {}, { cell: id }),
    expect: { version: 7 },
  }));

  it('retries records that other records blocked, and reports the conflicts', async () => {
    const done: string[] = [];
    const refusal = new MetadError('RULE_VIOLATED', 'taken', { rule: 'unique' });
    const conflicts = await executeUndoPlan({ rounds: [records] }, async ({ id }) => {
      if (id === 'c') return new MetadError('VERSION_CONFLICT', 'not at version 7');
      if (id === 'a' && !done.includes('b')) return refusal;
      done.push(id);
      return null;
    });
    expect(done).toEqual(['b', 'a']);
    expect(conflicts).toEqual([{ record: records[2], reason: 'it changed meanwhile' }]);
  });

  it('gives up on permanent rejections, and starts nothing after a fatal error', async () => {
    const refusal = new MetadError('RULE_VIOLATED', 'taken', { rule: 'unique' });
    const first = records[0]!;
    const conflicts = await executeUndoPlan({ rounds: [[first]] }, async () => refusal);
    expect(conflicts).toEqual([{ record: first, reason: 'taken' }]);
    const many = Array.from({ length: 40 }, () => first);
    let begun = 0;
    const failing = executeUndoPlan({ rounds: [many, many] }, async () => {
      begun += 1;
      throw new Error('nobody answers');
    });
    await expect(failing).rejects.toThrow('nobody answers');
    expect(begun).toBeLessThan(many.length);
  });
});
