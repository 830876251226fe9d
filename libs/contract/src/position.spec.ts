import { describe, expect, it } from '@jest/globals';
import { formatLogPosition, formatMultiPartitionPosition, parseLogPosition } from './position.js';

describe('a position', () => {
  it('survives formatting and parsing', () => {
    const text = 'm1.c7f3.0.0,2147483647.9007199254740991';
    const { incarnation, indexes } = parseLogPosition(text);
    expect(formatMultiPartitionPosition(incarnation, indexes)).toBe(text);
    expect([...indexes]).toEqual([
      [0, 0],
      [2_147_483_647, Number.MAX_SAFE_INTEGER],
    ]);
    expect(formatLogPosition('c7f3', 3, 9)).toBe('m1.c7f3.3.9');
  });

  it('may repeat its prefix and its partitions, as in release 0.1', () => {
    expect(parseLogPosition('m1.x.1.5,m1.x.2.7,m1.x.1.3')).toEqual(
      parseLogPosition('m1.x.1.5,2.7'),
    );
  });

  it.each([
    'm1.x.9999999999.1',
    'm1.x.2147483648.1',
    'm1.x.1.9007199254740992',
    'm1.x.01.1',
    'm1.x.1',
    'm1.x.1.1,',
    'm1.x.1.1,1.2',
    'm1.x.1.1,m1.y.2.1',
    'm1.x.m1.x.1.1',
    'm2.x.1.1',
    '',
  ])('is rejected with the field name if it is malformed: %j', (text) => {
    expect(() => parseLogPosition(text, 'params.at')).toThrow(
      expect.objectContaining({
        code: 'INVALID_ARGUMENT',
        details: { faults: [{ field: 'params.at', reason: expect.any(String) }] },
      }),
    );
  });
});
