import { describe, expect, it } from '@jest/globals';
import { parseKindDeclaration } from '@metad/kinds/rules';
import { completeEarlierStates } from './earlier-states.js';
import { selectReverts } from './select-reverts.js';

const port = { type: 'integer', default: 5 };
const fields = { pages: { type: 'integer' }, tls: { type: 'object', fields: { port } } };
const written = { kind: 'site', about: 'Sites', key: ['name'], fields };
const kinds = new Map([['site', parseKindDeclaration(written, [])]]);

const site = (pages, port) => ({ name: 'a', pages, tls: { port } });
const rewrite = (data) => ({ data, reason: 'a default of the kind site was changed' });
const write = (data) => ({ data, actor: 'ann' });

/** Undoes `changes` of a version that shows the current default. Returns the data to write, or the conflict. */
async function undo(...changes) {
  const body = (data) => data && { version: 1, createdAt: 'then', data };
  const later = changes.map(({ data, ...cause }) => ({ record: body(data), ...cause }));
  const states = { before: body(site(1, 5)), now: later.at(-1).record, last: {} };
  const record = {
    kind: 'site',
    id: 'a',
    ...states,
    uncertainDefaults: [{ path: ['tls', 'port'] }],
  };
  const completed = await completeEarlierStates([record as never], kinds, () => later);
  const { writes, conflicts } = selectReverts(completed, kinds);
  return conflicts[0]?.reason ?? writes[0]?.after ?? 'unchanged';
}

describe('an undo to a version whose default is not known', () => {
  it('takes the default that a rewrite has stored', async () => {
    expect(await undo(rewrite(site(1, 1)))).toBe('unchanged');
    expect(await undo(rewrite(site(1, 1)), write(site(2, 7)))).toEqual(site(1, 1));
    expect(await undo(rewrite(site(1, 1)), write(null))).toEqual(site(1, 1));
  });

  it('reports a conflict where it would overwrite another value', async () => {
    expect(await undo(write(site(2, 1)))).toContain('its earlier value of tls.port is not known');
  });

  it('uses the current default where it overwrites no other value', async () => {
    expect(await undo(write(site(2, 5)))).toEqual(site(1, 5));
    expect(await undo(write(null))).toEqual(site(1, 5));
  });
});

it('removes the value of a field that may have had its former default only with --bypass', () => {
  const price = { type: 'integer', optional: true };
  const shop = parseKindDeclaration({ ...written, fields: { price } }, []);
  const select = (value, options) => {
    const body = (data) => ({ version: 1, createdAt: 'then', data: { name: 'a', ...data } });
    const record = {
      ...{ kind: 'site', id: 'a', before: body({}), now: body({ price: value }), last: {} },
      uncertainDefaults: [{ path: ['price'], formerDefault: 1 }],
    };
    return selectReverts([record as never], new Map([['site', shop]]), options);
  };
  expect(select(7, {})).toMatchObject({
    writes: [],
    conflicts: [{ reason: expect.stringMatching(/former default 1; pass --bypass/) }],
  });
  expect(select(7, { bypass: true }).writes[0].after).toEqual({ name: 'a' });
  expect(select(1, { bypass: true }).conflicts).toHaveLength(1);
});
