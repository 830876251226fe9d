import { describe, expect, it } from '@jest/globals';
import fc from 'fast-check';
import { parseImportLine } from './import-line.js';

const NAMES = ['namespace', 'command', 'kind', 'data', 'owner', 'ownedUntil', 'updatedAt', 'other'];

describe('parseImportLine', () => {
  it('returns either a command or the reason why there is none, for any text', () => {
    const value = fc.oneof(fc.jsonValue(), fc.constantFrom('name', {}, '2026-01-01T00:00:00Z'));
    const objects = fc.dictionary(fc.constantFrom(...NAMES), value).map((o) => JSON.stringify(o));
    const property = fc.property(fc.oneof(objects, fc.json(), fc.string()), (text) => {
      const { command, fault } = parseImportLine(1, text, 'prod');
      expect(command === null).toBe(fault !== null);
      if (command !== null) expect(typeof command.namespace).toBe('string');
    });
    fc.assert(property, { seed: 1, numRuns: 2_000 });
  });

  it.each([
    ['{"command":"A","data":{"n":9007199254740993}}', /cannot be stored exactly/],
    ['{"command":"A","data":{"n":1,"n":2}}', /"n" appears twice/],
    ['{"command":"A","namespace":7,"data":{}}', /"namespace" must be a string/],
    ['{"kind":"a","owner":"b","ownedUntil":"soon","data":{}}', /"ownedUntil"/],
  ])('rejects %s', (text, reason) => {
    expect(parseImportLine(1, text, 'prod').fault).toMatch(reason);
  });
});
