import { describe, expect, it } from '@jest/globals';
import { accept, defineKind, defineRules, reject, rejection } from '../index.js';
import { scenarioOf } from './index.js';

const counter = defineKind({
  kind: 'counter',
  about: 'Counters',
  key: ['name'],
  fields: { value: { type: 'integer', min: 0 } },
});
const rules = defineRules(counter, {
  version: 1,
  commands: { Count: { by: { type: 'integer' } } },
  events: ['Counted'],
  decide({ value }, command) {
    if (command.name !== 'Count') return null;
    if (value === null) return reject('NOT_FOUND', 'counter-exists', 'there is no such counter');
    return accept({ type: 'Counted', data: { ...value, value: value.value + command.data.by } });
  },
  check: ({ value }) =>
    value < 10 ? null : rejection('RULE_VIOLATED', 'one-digit', 'it would have two digits'),
});
const counters = scenarioOf(counter, rules);
const [name, by] = ['a', 3];

describe('the scenarios of a kind', () => {
  it('run its custom commands', () => {
    const counted = { name, value: 5 };
    counters
      .given({ name, value: 2 })
      .when('Count', { name, by })
      .then({ type: 'Counted', data: counted })
      .thenRecord(counted);
    counters.given().when('Count', { name, by }).thenRejected('NOT_FOUND', 'counter-exists');
  });

  it('run the declared commands, and apply the check to both types', () => {
    counters.given().when('PutCounter', { name, value: 1 }).thenRecord({ name, value: 1 });
    counters.given({ name, value: 1 }).when('DeleteCounter', { name }).thenRecord(null);
    const full = counters.given({ name, value: 9 });
    full.when('Count', { name, by }).thenRejected('RULE_VIOLATED', 'one-digit');
    full.when('PatchCounter', { name, value: 10 }).thenRejected('RULE_VIOLATED', 'one-digit');
  });

  it('rethrow errors of the rules, and detect rules that modify their inputs', () => {
    const careless = defineRules(counter, {
      version: 1,
      decide({ value }) {
        (value as { value: number }).value += 1;
        return null;
      },
    });
    const given = scenarioOf(counter, careless).given({ name, value: 1 });
    expect(() => given.when('DeleteCounter', { name })).toThrow(/read only/);
  });
});
