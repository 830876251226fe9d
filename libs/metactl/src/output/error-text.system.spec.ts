import { describe, expect, it } from '@jest/globals';
import { invalidArgumentError, MetadError, unknownNameError } from '@metad/contract';
import { formatCliError } from './error-text.js';

const faulty = (...fields: string[]): string =>
  formatCliError(invalidArgumentError(fields.map((field) => ({ field, reason: 'cannot be' }))));

describe('the formatting of a rejection', () => {
  it('adds the syntax hint only for invalid data fields', () => {
    expect(faulty('data.ttlMs')).toMatch(
      /^INVALID_ARGUMENT: data\.ttlMs cannot be\nHint: write numbers/,
    );
    expect(faulty('namespace')).toBe('INVALID_ARGUMENT: namespace cannot be');
    const lacking = invalidArgumentError([{ field: 'data.node', reason: 'is required' }]);
    expect(formatCliError(lacking)).toBe('INVALID_ARGUMENT: data.node is required');
  });

  it('prints nothing twice, and each of several errors on its own line', () => {
    expect(faulty('a', 'b')).toBe('INVALID_ARGUMENT: 2 errors\n  a cannot be\n  b cannot be');
    const unknown = formatCliError(unknownNameError('UNKNOWN_COMMAND', 'Plac', ['Place']));
    expect(unknown.match(/Place/g)).toHaveLength(1);
  });
});

it('prints no line for the target of a capacity error, which its message names', () => {
  const details = { target: { kind: 'cell', id: 'eu-1' }, rule: 'capacity' };
  const error = new MetadError('RULE_VIOLATED', 'free of cell eu-1 is 0', details);
  expect(formatCliError(error)).toBe('RULE_VIOLATED: free of cell eu-1 is 0\n  rule: capacity');
});
