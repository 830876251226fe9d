import { describe, expect, it } from '@jest/globals';
import { awaitedWorkOf, commandDataJsonSchema } from '@metad/kinds';
import { buildBrowseRecordsQuery } from '@metad/kinds/queries';
import { parseKindDeclaration } from '@metad/kinds/rules';
import { columnPaths } from './column-paths.js';
import { applicableCommandForms, buildCommandForms } from './commands-of.js';
import { describeOutcome, isHarmlessChange } from './send-record-command.js';

const declare = (rest) =>
  parseKindDeclaration({ about: 'A test kind', key: ['name'], ...rest }, []);
const pool = declare({
  kind: 'pool',
  reconciled: true,
  finalizers: ['cloud', 'dns'],
  fields: {
    zone: { type: 'text' },
    cpu: { type: 'integer', min: 0 },
    freeCpu: { type: 'integer', remainderOf: 'cpu' },
    status: { type: 'object', optional: true, fields: { phase: { type: 'text' } } },
  },
});
/** This kind's own fields have the names of managed fields. */
const plain = declare({
  kind: 'plain',
  fields: { generation: { type: 'integer' }, deletingAt: { type: 'time' } },
});
const record = (data = {}) => ({ data: { name: 'a', cpu: 4, freeCpu: 4, generation: 1, ...data } });
const deleting = record({ deletingAt: '2027-01-01T00:00:00.000Z', finalizers: ['dns'] });

function offered(kind, shown) {
  const schemas = Object.entries(kind.commands).map(([name, verb]) => [
    `${name}Data`,
    commandDataJsonSchema(kind, verb),
  ]);
  const forms = applicableCommandForms(
    kind,
    buildCommandForms(kind, Object.fromEntries(schemas)),
    shown,
  );
  return forms.map(
    ({ verb, fields }) =>
      `${verb} ${fields.map(({ name, choices }) => [name, ...choices].join('='))}`,
  );
}

describe('a kind with managed fields', () => {
  it('has forms without those fields', () => {
    expect(offered(pool, null)).toEqual(['put name,zone,cpu,status']);
    expect(offered(pool, record())).toEqual(['patch name,zone,cpu,status', 'delete name']);
  });

  it('offers only the status and the owed finalizers during a deletion', () => {
    expect(offered(pool, deleting)).toEqual(['patch name,status', 'finalize name,finalizer=dns']);
  });

  it('spends no column on values that another column shows, unless they set the order', () => {
    expect(columnPaths(pool, {})).toEqual(['freeCpu', 'zone', 'status.phase']);
    expect(columnPaths(pool, { order: '-cpu' })).toContain('cpu');
  });

  it.each([
    ['delete', 'applied', deleting, 'the deletion waits for dns'],
    ['delete', 'duplicate', null, 'requested'],
    ['finalize', 'applied', deleting, 'the deletion waits for dns'],
    ['finalize', 'applied', null, 'done'],
  ])('reports %s with the outcome %s (%#)', (verb, outcome, record, text) => {
    expect(describeOutcome(pool, { command: 'Act', verb }, { outcome, record })).toBe(
      `Act – ${text}`,
    );
  });

  it.each([
    ['a remainder', record({ freeCpu: 1 }), {}, true],
    ['the status', record({ status: { phase: 'up' } }), {}, true],
    ['a status that the user edits', record({ status: { phase: 'up' } }), { status: null }, false],
    ['a field', record({ cpu: 5 }), {}, false],
    ['the owner', { ...record(), fence: 2 }, {}, false],
    ['the creation time', { ...record(), createdAt: 'later' }, {}, false],
    ['the deletion', deleting, {}, false],
  ])('decides whether to retry after a change of %s', (_what, after, data, isHarmless) => {
    expect(isHarmlessChange(pool, record(), after, Object.keys(data))).toBe(isHarmless);
  });
});

describe('fields that only have the names of managed fields', () => {
  it('are shown and edited like any other', () => {
    expect(offered(plain, deleting)).toEqual(['patch name,generation,deletingAt', 'delete name']);
    expect(columnPaths(plain, {})).toEqual(['generation', 'deletingAt']);
    expect(awaitedWorkOf(plain, deleting.data)).toBeNull();
  });
});

describe('a search for waiting records', () => {
  it.each([
    [{ kind: 'plain', awaits: 'cleanup' }, 'needs the option finalizers'],
    [{ kind: 'plain', awaits: 'reconciliation' }, 'needs the option reconciled'],
    [{ kind: 'pool', longestFirst: true }, 'needs awaits'],
    [{ kind: 'pool', awaits: 'cleanup', longestFirst: true, sort: 'name' }, 'cannot be combined'],
  ])('rejects %j', (params, reason) => {
    const { error } = buildBrowseRecordsQuery([pool, plain]).params.safeParse(params);
    expect(error.message).toContain(reason);
  });
});
