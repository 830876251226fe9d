import { describe, expect, it } from '@jest/globals';
import {
  ActiveKinds,
  buildKindDefinition,
  BUILT_IN_KINDS,
  KindRegistry,
  parseKindDeclaration,
} from '@metad/kinds/rules';
import { FEATURE_LEVELS } from '../feature-level.js';
import { decideKindCommand } from './kind-rules.js';

const NONE = ActiveKinds.only(BUILT_IN_KINDS);

/** A declaration with `max: 5` is stricter than one with the default, so its change is pending. */
const declare = (kind, { max = 10, ...more } = {}) => ({
  kind,
  about: 'A test',
  key: ['name'],
  fields: { size: { type: 'integer', max } },
  ...more,
});
const childOf = (kind) => declare('child', { parent: { kind, by: ['name'] } });

const decide = (kinds, command, level?) =>
  kinds.following(decideKindCommand(kinds, command, level));
const apply = (kinds, written, level?) => decide(kinds, { type: 'ApplyKind', written }, level);
const remove = (kinds, kind) => decide(kinds, { type: 'RemoveKind', kind, withRecords: false });
const settle = (kinds, kind) =>
  decide(kinds, {
    type: 'SettleKind',
    kind,
    generation: kinds.find(kind).generation,
    refused: null,
  });
const create = (...all) => all.reduce((kinds, written) => apply(kinds, written), NONE);

/** Adds or replaces a kind without any check, as an entry of an earlier leader does. */
function force(kinds, written) {
  const { kind } = written;
  const generation = kinds.generation + 1;
  const changed = [{ kind, written, generation, since: kinds.find(kind)?.since ?? generation }];
  return kinds.after(JSON.stringify({ generation, changed, removed: [] }));
}

/** Parses all declarations again, as a node does that starts from a snapshot. */
const reload = (kinds) => ActiveKinds.only(new KindRegistry(BUILT_IN_KINDS.kinds)).following(kinds);

const PEOPLE = { plural: 'people' };
const personBecomingPeople = (...others) =>
  apply(create(...others, declare('person')), declare('person', { ...PEOPLE, max: 5 }));

describe('a name that a pending change needs', () => {
  it.each([1, FEATURE_LEVELS.length])('is refused to a new kind at level %i', (level) => {
    expect(() => apply(personBecomingPeople(), declare('human', PEOPLE), level)).toThrow(
      'kind needs the name ListPeople, which a pending change to kind person needs too',
    );
  });

  it.each([10, 5])('is refused to a change of another kind with max %i', (max) => {
    const kinds = personBecomingPeople(declare('human'));
    expect(() => apply(kinds, declare('human', { ...PEOPLE, max }))).toThrow('name ListPeople');
  });

  it.each([
    ['command', 'door-changed', { owner: true }, 'claim-door', 'ClaimDoorChanged'],
    ['event', 'get-door', { ttl: 'required' }, 'door-expired', 'GetDoorExpired'],
  ])('is refused if it is that of a new %s', (_what, kind, more, other, name) => {
    const kinds = apply(create(declare(kind)), declare(kind, { ...more, max: 5 }));
    expect(() => apply(kinds, declare(other))).toThrow(`needs the name ${name}`);
  });

  it('is free again when the change has been rejected', () => {
    const kinds = personBecomingPeople();
    const refused = { reason: 'no', records: [], count: 0 };
    const { generation } = kinds;
    const after = decide(kinds, { type: 'SettleKind', kind: 'person', generation, refused });
    expect(apply(after, declare('human', PEOPLE)).find('human')).not.toBeNull();
  });
});

describe('a kind with a pending change', () => {
  it('cannot be applied while it is being removed, even unchanged', () => {
    const kinds = remove(create(declare('person')), 'person');
    expect(() => apply(kinds, declare('person'))).toThrow('change to kind person is in progress');
  });

  describe.each([
    ['is being removed', (kinds) => remove(kinds, 'person')],
    ['gains a TTL', (kinds) => apply(kinds, declare('person', { ttl: 'required' }))],
  ])('that %s', (_what, begin) => {
    const pending = () => begin(create(declare('person')));

    it('gets no child kind', () => {
      expect(() => apply(pending(), childOf('person'))).toThrow('kind person is in progress');
    });

    it('stays as it was if an earlier leader has accepted a child kind', () => {
      const kinds = reload(settle(force(pending(), childOf('person')), 'person'));
      expect(kinds.find('person')).toMatchObject({
        refused: { reason: expect.stringContaining('the parent of child') },
      });
      expect(kinds.find('person').written).toEqual(declare('person'));
    });
  });

  it('gets a child kind if the change does not concern children', () => {
    expect(apply(personBecomingPeople(), childOf('person')).find('child')).not.toBeNull();
  });
});

describe('two kinds to which an earlier leader has given one name', () => {
  const clashing = () => reload(force(create(declare('person', PEOPLE)), declare('human', PEOPLE)));

  it.each([
    ['younger', []],
    ['older', [declare('human')]],
  ])('keep their names if the change is pending, and the other kind is %s', (_age, others) => {
    const pending = reload(force(personBecomingPeople(...others), declare('human', PEOPLE)));
    const { written, refused } = settle(pending, 'person').find('person');
    expect(written).toEqual(declare('person'));
    expect(refused.reason).toBe('it needs the name ListPeople, which kind human already uses');
  });

  it.each(['person', 'human'])('can be separated by a change or the removal of %s', (kind) => {
    const changed = apply(clashing(), declare(kind, { plural: 'folks' }));
    expect(changed.registry.kind(kind).declaration.plural).toBe('folks');
    expect(settle(remove(clashing(), kind), kind).find(kind)).toBeNull();
  });

  it('can still be applied and changed', () => {
    const kinds = clashing();
    expect(apply(kinds, declare('human', PEOPLE))).toBe(kinds);
    const stricter = declare('human', { ...PEOPLE, max: 5 });
    expect(settle(apply(kinds, stricter), 'human').find('human').written).toEqual(stricter);
  });

  it('do not share the name with a third kind', () => {
    expect(() => apply(clashing(), declare('folk', PEOPLE))).toThrow('name ListPeople');
  });
});

it('a program cannot load an applied kind that has a name of one of its own kinds', () => {
  const own = buildKindDefinition(parseKindDeclaration(declare('human', PEOPLE), []));
  const program = ActiveKinds.only(new KindRegistry([...BUILT_IN_KINDS.kinds, own]));
  expect(() => program.following(create(declare('person', PEOPLE)))).toThrow('name ListPeople');
});
