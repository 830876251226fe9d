import { describe, expect, it } from '@jest/globals';
import { parseKindDeclaration, withFieldHistory } from '@metad/kinds/rules';
import { KindDeclarationResolver } from '../session/kind-declaration-resolver.js';
import { completeEarlierStates } from './earlier-states.js';
import { selectReverts } from './select-reverts.js';

const mb = { type: 'integer', default: 1024 };
const rewrite = (data) => ({ data, reason: 'the kind volume was changed' });
const write = (data) => ({ data, actor: 'ann' });

/** Undoes `changes` of a record that had `first`. Returns the data to write, or the conflict. */
async function undo(fields, first, ...changes) {
  const written = { kind: 'volume', about: 'Volumes', key: ['name'], dropped: ['gb', 'kb'] };
  const kinds = new Map([['volume', parseKindDeclaration({ ...written, fields }, [])]]);
  const body = (data) => data && { version: 1, createdAt: 'then', data: { name: 'a', ...data } };
  const later = changes.map(({ data, ...cause }) => ({ record: body(data), ...cause }));
  const [before, now] = [body(first), later.at(-1)?.record];
  const record = { kind: 'volume', namespace: 'prod', id: 'a', before, now, last: {} };
  const recovered = await completeEarlierStates([record as never], kinds, () => later);
  const { writes, conflicts } = selectReverts(recovered, kinds);
  return conflicts[0]?.reason ?? writes[0]?.after ?? 'unchanged';
}

describe('an undo across a rename that the cluster does not remember', () => {
  const renamed = [rewrite({ gb: 500, mb: 512_000 }), rewrite({ mb: 512_000 })];

  it('leaves a record alone that was only rewritten', async () => {
    expect(await undo({ mb }, { gb: 500 }, ...renamed)).toBe('unchanged');
  });

  it.each([
    ['changed', [...renamed, write({ mb: 7 })]],
    ['deleted', [...renamed, write(null)]],
    ['changed under both names', [renamed[0], write({ gb: 1, mb: 1024 }), rewrite({ mb: 1024 })]],
    ['renamed twice', [rewrite({ gb: 500, kb: 5 }), rewrite({ kb: 5, mb: 512_000 }), write(null)]],
  ])('restores the converted value of a record that was %s', async (_how, changes) => {
    expect(await undo({ mb }, { gb: 500 }, ...changes)).toEqual({ name: 'a', mb: 512_000 });
  });

  it.each([
    [
      'changed to the default',
      mb,
      [write({ gb: 1 }), rewrite({ gb: 1, mb: 1024 }), rewrite({ mb: 1024 })],
    ],
    ['deleted', mb, [write(null)]],
    ['changed into a list', { type: 'list' }, [write({ gb: 1 }), rewrite({ mb: ['1'] })]],
    [
      'changed, and is optional',
      { type: 'integer', optional: true },
      [write({ gb: 1 }), rewrite({ mb: 1 })],
    ],
  ])('reports a value that was %s before the rename', async (_how, field, changes) => {
    expect(await undo({ mb: field }, { gb: 500 }, ...changes)).toBe(
      'it had the dropped field gb, which mb may have replaced',
    );
  });

  it('uses the default of a field that has nothing to do with the dropped one', async () => {
    const changes = [write({ gb: 500, zone: 'b' }), rewrite({ zone: 'b', mb: 1024 })];
    expect(await undo({ mb, zone: { type: 'text' } }, { gb: 500, zone: 'a' }, ...changes)).toEqual({
      name: 'a',
      zone: 'a',
      mb: 1024,
    });
  });
});

describe('an undo of a deletion that preceded a remembered change', () => {
  const optional = { type: 'integer', optional: true };
  const pair = {
    gb: { ...optional, from: 'self.mb / 1024' },
    mb: { ...optional, from: 'self.gb * 1024' },
  };
  function restore(fields, ended, gb) {
    const written = { kind: 'volume', about: 'Volumes', key: ['name'], dropped: ['gb'], fields };
    const history = [{ removed: ['gb'], fields: ended }];
    const kind = withFieldHistory(parseKindDeclaration(written, []), history);
    const before = { version: 1, data: { name: 'a', gb } };
    const record = { kind: 'volume', namespace: 'prod', id: 'a', before, now: null, last: {} };
    const { writes, conflicts } = selectReverts([record as never], new Map([['volume', kind]]));
    return conflicts[0]?.reason ?? writes[0]?.after;
  }

  it('restores a renamed optional field', () => {
    expect(restore({ mb: optional }, pair, 500)).toEqual({ name: 'a', mb: 512_000 });
  });

  it('reports a value that cannot be converted', () => {
    expect(restore({ mb: optional }, pair, 2 ** 52)).toBe(
      'its earlier value of mb cannot be computed',
    );
  });

  it('uses the default of a field that did not replace the dropped one', () => {
    expect(restore({ mb }, {}, 500)).toEqual({ name: 'a', mb: 1024 });
  });
});

it.each([
  [undefined, 7],
  [['mb'], 2_048],
])('undoes a deletion with the fields %j computed again', async (recomputed, mb) => {
  const fields = { gb: { type: 'integer' }, mb: { type: 'integer', from: 'self.gb * 1024' } };
  const written = { kind: 'volume', about: 'Volumes', key: ['name'], fields };
  const declaration = parseKindDeclaration(written, []);
  const kind = await new KindDeclarationResolver(async () => ({ declaration, recomputed })).find(
    'volume',
  );
  const before = { version: 1, data: { name: 'a', gb: 2, mb: 7 } };
  const record = { kind: 'volume', namespace: 'prod', id: 'a', before, now: null, last: {} };
  const { writes } = selectReverts([record as never], new Map([['volume', kind]]));
  expect(writes[0].after).toEqual({ name: 'a', gb: 2, mb });
});
