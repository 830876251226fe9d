import { describe, expect, it } from '@jest/globals';
import { compileKinds } from '@metad/kinds/typescript';
import { validateCommand } from '@metad/kinds/rules';
import { applyResultToError, applyResultToReply } from '../testing/reply-of.js';
import { StateMachineHarness } from '../testing/state-machine-harness.js';

const { registry } = compileKinds([
  {
    kind: 'job',
    about: 'Jobs',
    key: ['n'],
    fields: {
      n: { type: 'integer' },
      cpu: { type: 'integer', min: 1, max: 8, default: 5 },
      load: { type: 'number', optional: true },
      at: { type: 'time' },
      note: { type: 'text', optional: true },
      spec: { type: 'json' },
      count: { type: 'json' },
      range: { type: 'object', fields: { gte: { type: 'number' } } },
    },
  },
]);
const job = { n: 7, at: '2027-01-01T12:00:00Z', spec: { gte: 1 }, count: 2, range: { gte: 1.5 } };
const validate = (condition) =>
  validateCommand(registry, 'prod', 'DeleteJob', { data: { n: 7 }, expect: condition }, () => 1);

function check(condition, { level = 4, id = '7' } = {}) {
  const log = new StateMachineHarness(registry);
  log.level = level;
  log.send('PutJob', job);
  return log.send('Batch', {
    commands: [{ command: 'check', data: { kind: 'job', id }, expect: condition }],
  });
}

describe('a comparison in expect', () => {
  it.each([
    { cpu: { gte: 5, lte: 5 } },
    { cpu: { gt: 0, lt: 100, ne: 4 } },
    { n: { gt: 6 } },
    { load: { ne: 1 } },
    { 'range.gte': { lt: 1.75 } },
    { at: { gt: '2027-01-01T13:00:00+02:00' } },
    { spec: { gte: 1 }, range: { gte: 1.5 } },
  ])('%j holds', (condition) => {
    validate(condition);
    expect(applyResultToReply(check(condition)).outcome).toBe('noop');
  });

  it.each([
    ['cpu', { gt: 5 }, 5],
    ['cpu', { gte: 1, lt: 5 }, 5],
    ['load', { lt: 1 }, null],
    ['at', { ne: '2027-01-01T14:00:00+02:00' }, '2027-01-01T12:00:00.000Z'],
    ['count', { gte: 1 }, 2],
    ['range', { gte: 1 }, { gte: 1.5 }],
    // A command can have been validated against an earlier declaration.
    ['cpu', { near: 5 }, 5],
    ['cpu', {}, 5],
  ])('%s %j does not hold', (field, expected, actual) => {
    expect(applyResultToError(check({ [field]: expected }))).toMatchObject({
      code: 'PRECONDITION_FAILED',
      details: { rule: 'expect-field', field, expected, actual },
    });
  });

  it.each([{ id: '8' }, { level: 3 }])('does not hold with %j', (options) => {
    expect(applyResultToError(check({ cpu: { ne: 1 } }, options)).code).toBe('PRECONDITION_FAILED');
  });

  it.each([
    [{ cpu: {} }, 'expect.cpu must be a value, or an object with some of lt, lte, gt, gte, ne'],
    [{ cpu: { gteq: 1 } }, /expect\.cpu.*gte\b/],
    [{ cpu: { gte: '1' } }, 'must be a whole number'],
    [{ cpu: { gte: null } }, 'must be a whole number'],
    [{ at: { lt: 'soon' } }, /expect\.at.* time/],
    [{ note: { gt: 'a' } }, 'expect.note must be'],
    [{ version: { gt: 1 } }, 'expect.version must be a positive integer'],
    [{ cpu: 9 }, /^expect\.cpu must be 1 to 8$/],
    [{ cpu: 'x' }, /^expect\.cpu must be a whole number$/],
  ])('%j is invalid', (condition, message) => {
    expect(() => validate(condition)).toThrow(message);
  });
});
