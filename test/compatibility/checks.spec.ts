import { afterAll, beforeAll, expect, it, jest } from '@jest/globals';
import { parseNewKindDeclaration, WorkBudget } from '@metad/kinds/rules';
import { checkInvariants, checkTransitions } from '../../libs/kinds/src/rules/checks/run-checks.js';
import { readGoldenJson } from './released-files.js';

// Rejections are stored in snapshots, and costs decide outcomes, so both are part of the log format.

const positive = {
  type: 'integer',
  checks: { positive: { rule: 'self > 0', message: 'must be positive' } },
};
const KIND = {
  kind: 'gate',
  about: 'A gate',
  key: ['name'],
  fields: {
    size: { type: 'integer', default: 1, checks: { grows: { rule: 'self > oldSelf' } } },
    note: { type: 'text', optional: true, maxLength: 60_000 },
    limits: { type: 'map', optional: true, of: positive },
    ports: {
      type: 'list',
      of: { type: 'object', fields: { port: positive } },
      checks: {
        linear: { rule: 'self.unique()', message: 'must differ' },
        square: { rule: 'self.all(a, self.exists_one(b, a.port == b.port))' },
      },
    },
    flag: { type: 'json', optional: true, checks: { set: { rule: 'self' } } },
    until: { type: 'time', optional: true, checks: { late: { rule: 'self > timestamp(0)' } } },
  },
  checks: {
    named: { rule: "self.name != 'root'" },
    explained: { rule: "self.size < 9 || self.note != ''", message: 'explain the size' },
    costly: { rule: "self.size != 2 || self.note.matches('^a{999}b{999}c{999}d{999}') || true" },
  },
};
const ports = (...all) => all.map((port) => ({ port }));

/** The data, the message of its rejection, and the stored data if there is any. */
const CASES = [
  [{}, null],
  [{ ports: ports(1, 2, 3), flag: true, until: '2026-01-01T00:00:00.000Z' }, null],
  [{ name: 'root', ports: ports(0) }, "the check named requires self.name != 'root'"],
  [{ ports: ports(1, 0) }, 'ports[1].port: must be positive'],
  [{ ports: ports(0, 0) }, 'ports: must differ'],
  [{ limits: { z: 0, 'a.b': 0 } }, 'limits["a.b"]: must be positive'],
  [{ size: 9 }, 'explain the size (the check cannot be evaluated; there is no note)'],
  [{ flag: null }, 'flag: the check set requires self (the check cannot be evaluated)'],
  [
    { size: 2, note: 'x'.repeat(2_100) },
    'the check costly exceeds the 250000 units of work of one record',
  ],
  [{ size: 3 }, null, {}],
  [{ size: 0, name: 'root' }, 'size: the check grows requires self > oldSelf', {}],
];

let budgets;
beforeAll(() => void (budgets = jest.spyOn(WorkBudget, 'within')));
afterAll(() => budgets.mockRestore());

function evaluate(written, { data, before = null }, level = 10) {
  const kind = parseNewKindDeclaration(written, []);
  const after = { name: 'g', ...data };
  budgets.mockClear();
  const rejection =
    checkTransitions(kind, before, after, { level }) ?? checkInvariants(kind, after, { level });
  return { data, before, rejection, costs: budgets.mock.results.map(({ value }) => value.spent) };
}

const evaluateCases = () => CASES.map(([data, , before]) => evaluate(KIND, { data, before }));

it('names the first check that fails, and its field', () => {
  const messages = evaluateCases().map(({ rejection }) => rejection?.message ?? null);
  expect(messages).toEqual(CASES.map(([, message]) => message));
});

it('has the golden rejections and costs', async () => {
  const { kind, cases } = await readGoldenJson('checks', 5, () => ({
    kind: KIND,
    cases: evaluateCases(),
  }));
  expect(cases.map((one) => evaluate(kind, one))).toEqual(cases);
});

it('gives the cause of a failed evaluation instead of the declared message, from level 11', () => {
  const messages = [{ size: 9 }, { flag: null }].map(
    (data) => evaluate(KIND, { data }, 11).rejection.message,
  );
  expect(messages).toEqual([
    "the check explained requires self.size < 9 || self.note != '' (the check cannot be evaluated; there is no note)",
    'flag: the check set requires self (the check cannot be evaluated; its result is not a Boolean)',
  ]);
});
