import { describe, expect, it } from '@jest/globals';
import { parseKindDeclarations } from './declaration-file.js';

const text = `# Two of them.
kind: gpu-pool
key: [region, pool]
fields:
  size: { type: integer, min: 5,
          max: 4 }
  state:
    type: enum
    values: &all
      - a.b
      - b
    initial: *all
    moves: { a: [b], a.b: [c] }
---
---
{
\t"kind": "other",
\t"key": ["x"]
}
`;

describe('a file of declarations', () => {
  const { found, faults } = parseKindDeclarations(text);

  it('yields every declaration in the file', () => {
    expect(faults).toEqual([]);
    expect(found.map(({ written }) => (written as { kind: string }).kind)).toEqual([
      'gpu-pool',
      'other',
    ]);
    expect(parseKindDeclarations('').found).toEqual([]);
    expect(parseKindDeclarations('# nothing\n').found).toEqual([]);
  });

  it.each([
    ['kind', '2:1'],
    ['key.1', '3:15'],
    ['fields.size', '5:3'],
    ['fields.size.min', '5:26'],
    ['fields.size.max', '6:11'],
    ['fields.state.values.1', '11:9'],
    ['fields.state.initial.0', '10:9'],
    ['fields.state.moves.a.b.0', '13:28'],
  ])('locates %s at %s', (path, place) => expect(found[0]?.placeOf(path)).toBe(place));

  it.each([
    ['about', '2:1'],
    ['fields.size.type.of', '5:11'],
    ['fields.node.type', '4:1'],
    ['key.7', '3:1'],
    ['', '2:1'],
  ])('locates the missing field %s at its closest ancestor, %s', (path, place) =>
    expect(found[0]?.placeOf(path)).toBe(place),
  );

  it('counts lines across documents', () => expect(found[1]?.placeOf('key.0')).toBe('18:10'));

  it('reports YAML syntax errors', () => {
    expect(parseKindDeclarations('kind: a\nkey: [b\nfields: {}\n').faults[0]).toMatchObject({
      place: expect.stringMatching(/^[23]:/),
      reason: expect.stringMatching(/./),
    });
    expect(parseKindDeclarations('kind: a\nkind: b\n').faults).toEqual([
      { place: '2:1', reason: expect.stringContaining('"kind" appears twice') },
    ]);
  });
});

it('rejects a rule whose negation YAML would drop', () => {
  const door = 'kind: door\nkey: [name]\nchecks:\n  private:\n    rule: ! self.isPublic\n';
  expect(parseKindDeclarations(door).faults).toEqual([
    { place: '5:13', reason: expect.stringContaining('put the expression in double quotes') },
  ]);
});
