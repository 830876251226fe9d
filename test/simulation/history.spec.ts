import { describe, expect, it } from '@jest/globals';
import { findLinearizabilityViolation } from '@metad/raft/testing';
import type { RegisterOperation } from '@metad/raft/testing';

const write = (value: string, invokedAt: number, completedAt: number): RegisterOperation => ({
  kind: 'write',
  key: 'k',
  value,
  invokedAt,
  completedAt,
});
const read = (value: string, invokedAt: number, completedAt: number): RegisterOperation => ({
  ...write(value, invokedAt, completedAt),
  kind: 'read',
});
const fault = (...operations: RegisterOperation[]): string | null =>
  findLinearizabilityViolation('k', operations);

describe('the linearizability checker', () => {
  it('accepts valid histories of a register', () => {
    expect(fault()).toBe(null);
    expect(fault(read('', 0, 1), write('a', 2, 3), read('a', 4, 5))).toBe(null);
    // Concurrent writes may take effect in either order.
    expect(fault(write('a', 0, 10), write('b', 0, 10), read('b', 11, 12))).toBe(null);
    // A write with an unknown outcome may take effect late, or never.
    expect(fault(write('a', 0, Infinity), read('', 1, 2), read('a', 50, 51))).toBe(null);
    expect(fault(write('a', 0, Infinity), read('', 50, 51))).toBe(null);
  });

  it('rejects a stale read', () => {
    expect(fault(write('a', 0, 1), write('b', 2, 3), read('a', 4, 5))).toMatch('took effect while');
    expect(fault(write('a', 0, 1), read('', 2, 3))).not.toBe(null);
  });

  it('rejects a value that reappears after being overwritten', () => {
    const history = [write('a', 0, 1), write('b', 0, 10), read('b', 2, 3), read('a', 4, 5)];
    expect(fault(...history, read('b', 6, 7))).not.toBe(null);
  });

  it('rejects a read of a value that was never written, or written only later', () => {
    expect(fault(read('x', 0, 1))).toMatch('was never written');
    expect(fault(write('a', 5, 6), read('a', 1, 2))).toMatch('before it was written');
  });
});
