import { describe, expect, it } from '@jest/globals';
import { findPartialBatches } from './partial-batches.js';

const since = '2026-01-01T00:00:01.000Z';
const [a, b] = ['a', 'b'].map((id) => ({ kind: 'tenant', namespace: 'prod', id, before: null }));
const change = (id, at = '2026-01-01T00:00:01.001Z') => ({ kind: 'tenant', id, version: 5, at });

function keptIds({
  changeOfB = change('b'),
  records = [a, b],
  written = [a, b],
  refused = [],
}: any) {
  const batch = {
    namespace: 'prod',
    commandId: 'c',
    command: 'Transaction',
    changes: [change('a'), changeOfB],
  };
  const plan = { reverts: written, conflicts: [], owners: [], keptStatuses: 0 };
  return findPartialBatches([batch], { since, records, plan, refused }).flatMap(({ kept }) =>
    kept.map(({ id }) => id),
  );
}

describe('an undo', () => {
  it.each([
    ['a record is not selected', { records: [a], written: [a] }],
    ['a revert is rejected', { refused: [{ record: b }] }],
    ['one partition committed before the chosen time', { changeOfB: change('b', since) }],
    [
      'a record returns to a version with the change',
      { records: [a, { ...b, before: { version: 5 } }] },
    ],
  ])('splits a transaction if %s', (_case, undo) => {
    expect(keptIds(undo)).toEqual(['b']);
  });

  it.each([
    ['it reverts every record', {}],
    ['the other record is already back', { written: [a] }],
    ['it reverts no record', { records: [a], written: [] }],
  ])('splits nothing if %s', (_case, undo) => {
    expect(keptIds(undo)).toEqual([]);
  });
});
