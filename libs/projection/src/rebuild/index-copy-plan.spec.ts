import { describe, expect, it } from '@jest/globals';
import { planIndexCopies } from './index-copy-plan.js';

const index = (name, more = {}) => ({
  name,
  definition: 'USING btree (a)',
  isValid: true,
  isUnique: false,
  constraint: null,
  commentSql: null,
  ...more,
});
const plan = (live, target, failure = null, [from, to] = ['t_v1', 't_v2']) =>
  planIndexCopies({ name: from, indexes: live }, { name: to, indexes: target }, () => failure);
const spareIn = (statement) => /IDX_SPARE_\w+/.exec(statement)[0];
const NOTHING = { pending: [], renames: [], lost: [] };

const mine = index('mine');
const copy = index(spareIn(plan([mine], []).pending[0]));

describe("the plan for an administrator's index", () => {
  it('creates a copy once, and then exchanges the names', () => {
    expect(plan([mine], [])).toEqual({
      ...NOTHING,
      pending: [`CREATE INDEX "${copy.name}" ON "t_v2" USING btree (a)`],
    });
    expect(plan([mine], [copy])).toEqual({
      ...NOTHING,
      renames: [
        expect.stringMatching(/"mine" RENAME TO "IDX_SPARE_\w+"$/),
        `ALTER INDEX IF EXISTS "${copy.name}" RENAME TO "mine"`,
      ],
    });
  });

  it('finds the original again in a rollback', () => {
    const original = index(spareIn(plan([mine], [copy]).renames[0]));
    expect(original.name).not.toBe(copy.name);
    const { pending, renames } = plan([mine], [original], null, ['t_v2', 't_v1']);
    expect([pending, renames.map(spareIn)]).toEqual([[], [copy.name, original.name]]);
  });

  it('leaves it out if the new table has an equal index, unless that one is invalid', () => {
    expect(plan([mine], [index('other')])).toEqual(NOTHING);
    expect(plan([mine], [index('other', { isValid: false })]).pending).toHaveLength(1);
  });

  it('drops the copy of an index that was dropped or changed, and no other index', () => {
    const drop = `DROP INDEX IF EXISTS "${copy.name}"`;
    expect(plan([], [copy, index('other')]).pending).toEqual([drop]);
    expect(plan([], [{ ...copy, isUnique: true }])).toEqual(NOTHING);
    expect(plan([{ ...mine, definition: 'USING hash (a)' }], [copy]).pending).toEqual([
      drop,
      expect.stringMatching(/^CREATE INDEX .* USING hash/),
    ]);
  });

  it('reports a statement that has failed, and does not repeat it', () => {
    expect(plan([mine], [], 'no room')).toEqual({
      ...NOTHING,
      lost: [
        { name: 'mine', statement: 'CREATE INDEX ON "t_v2" USING btree (a)', cause: 'no room' },
      ],
    });
    expect(plan([], [copy], 'no privilege')).toEqual(NOTHING);
  });

  it('reports an invalid index, unless it duplicates a valid one', () => {
    const invalid = index('mine_ccnew', { isValid: false });
    expect(plan([invalid], [])).toMatchObject({
      pending: [],
      lost: [{ cause: expect.stringContaining('not valid') }],
    });
    expect(plan([mine, invalid], []).lost).toEqual([]);
    expect(plan([invalid], [index('own')])).toEqual(NOTHING);
  });

  it.each([
    [{ isUnique: true }, 'CREATE UNIQUE INDEX ON "t_v2" USING btree (a)'],
    [{ constraint: 'EXCLUDE (a WITH =)' }, 'ALTER TABLE "t_v2" ADD EXCLUDE (a WITH =)'],
  ])('copies one with %j as a plain index, and reports that', (more, statement) => {
    const constraining = index('mine', more);
    expect(plan([constraining], []).pending).toEqual(plan([mine], []).pending);
    for (const plain of [copy, index('own')])
      expect(plan([constraining], [plain]).lost).toMatchObject([{ statement }]);
    expect(plan([constraining], [index('key', more)])).toEqual(NOTHING);
  });
});
