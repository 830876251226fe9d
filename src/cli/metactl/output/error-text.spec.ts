import { describe, expect, it } from '@jest/globals';
import { invalidArgument, unknownName } from '@metad/contract';
import { errorText } from './error-text.js';

const faulty = (...fields: string[]): string =>
  errorText(invalidArgument(fields.map((field) => ({ field, reason: 'cannot be' }))));

describe('the formatting of a rejection', () => {
  it('adds the syntax hint only for invalid data fields', () => {
    expect(faulty('data.ttlMs')).toMatch(/^INVALID_ARGUMENT: data\.ttlMs cannot be\nHint: write numbers/);
    expect(faulty('namespace')).toBe('INVALID_ARGUMENT: namespace cannot be');
    const lacking = invalidArgument([{ field: 'data.node', reason: 'is required' }]);
    expect(errorText(lacking)).toBe('INVALID_ARGUMENT: data.node is required');
  });

  it('prints nothing twice, and each of several errors on its own line', () => {
    expect(faulty('a', 'b')).toBe('INVALID_ARGUMENT: 2 errors\n  a cannot be\n  b cannot be');
    const unknown = errorText(unknownName('UNKNOWN_COMMAND', 'Plac', ['Place']));
    expect(unknown.match(/Place/g)).toHaveLength(1);
  });
});
