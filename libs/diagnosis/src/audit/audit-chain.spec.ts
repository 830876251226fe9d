import { createHash } from 'node:crypto';
import { describe, expect, it } from '@jest/globals';
import { AuditChain, createAuditLogTruncationEvent } from './audit-chain.js';
import type { AuditEvent, StoredAuditEvent } from './audit-event.js';
import { AuditChainVerifier } from './audit-chain-verifier.js';

const event = (action: string): AuditEvent => ({
  at: 1_764_000_000_000,
  kind: 'command',
  via: 'nats',
  actor: 'ann',
  provedBy: 'nats:ann',
  action,
  namespace: 'prod',
  commandId: 'c1',
  outcome: 'VERSION_CONFLICT',
  details: { message: 'it is 8', deep: { b: [1, null], a: 0.5 } },
});

/** Returns the events as chained rows, oldest first, as a store would hold them. */
function rowsOf(events: readonly AuditEvent[], chain = new AuditChain('n1', [])) {
  return events.map((each, at): StoredAuditEvent => ({ id: 11 + at, ...chain.add(each) }));
}
const ROWS = rowsOf(['a', 'b', 'c', 'd', 'e'].map(event));
const BARE = { place: null, hash: null };

function verdictOf(rows: readonly StoredAuditEvent[], known?: readonly StoredAuditEvent[]) {
  const links = known?.map(({ place, hash }) => [place ?? 0, hash ?? ''] as const);
  const check = new AuditChainVerifier('n1', 'command', new Map(links));
  for (const row of [...rows].reverse()) check.take(row);
  return check.end();
}
const faultIn = (...args: Parameters<typeof verdictOf>) => verdictOf(...args).fault;
const changedAt = (at: number, change: Partial<StoredAuditEvent>) =>
  ROWS.map((row, place) => (place === at ? { ...row, ...change } : row));

it("a row's hash is the SHA-256 of the documented JSON text", () => {
  const sha256 = (text: string) => createHash('sha256').update(text).digest('hex');
  const said = (before: string, place: number, action: string) =>
    `["${before}","n1",${place},1764000000000,"command","nats","ann","nats:ann","${action}",` +
    '"prod","c1","VERSION_CONFLICT",{"deep":{"a":0.5,"b":[1,null]},"message":"it is 8"}]';
  const first = sha256(said('', 1, 'a'));
  expect(ROWS.slice(0, 2).map(({ hash }) => hash)).toEqual([first, sha256(said(first, 2, 'b'))]);
});

describe('an audit hash chain', () => {
  it('verifies when unmodified, regardless of the order of keys', () => {
    const details = { deep: { a: 0.5, b: [1, null] }, message: 'it is 8' };
    expect(verdictOf(changedAt(2, { details }))).toEqual({
      kind: 'command',
      rows: 5,
      place: 5,
      hash: ROWS[4]?.hash,
      fault: null,
    });
    expect(verdictOf([])).toMatchObject({ rows: 0, place: 0, fault: null });
  });

  it.each([
    { at: 1 },
    { via: 'http' },
    { actor: null },
    { provedBy: 'nats:bob' },
    { action: 'x' },
    { namespace: null },
    { commandId: 'c2' },
    { outcome: 'done' },
    { details: {} },
    { hash: 'f'.repeat(64) },
  ] as const)('names the row that was changed: %j', (change) => {
    for (const at of ROWS.keys()) {
      const named = `row ${11 + at} (place ${at + 1}) was changed or inserted`;
      expect(faultIn(changedAt(at, change))).toBe(named);
    }
  });

  it('reports where rows were removed', () => {
    expect(faultIn(ROWS.slice(1))).toBe('1 row(s) removed before row 12 (place 2)');
    expect(faultIn(ROWS.toSpliced(1, 2))).toBe('2 row(s) removed before row 14 (place 4)');
    expect(faultIn(ROWS.toSpliced(3, 1).toSpliced(0, 1))).toMatch(/before row 12/);
  });

  it('reports an inserted row, with or without a hash', () => {
    const [, , third] = ROWS as [StoredAuditEvent, StoredAuditEvent, StoredAuditEvent];
    const forged = { ...third, id: 13.5, action: 'x' };
    expect(faultIn(ROWS.toSpliced(3, 0, forged))).toMatch(/^row 13.5 .* inserted$/);
    for (const at of [1, 3, 4]) {
      expect(faultIn(ROWS.toSpliced(at, 0, { ...forged, ...BARE }))).toMatch(
        /^row 13.5 has no hash/,
      );
    }
  });

  it('may start after rows that an older release wrote', () => {
    const old = { ...event('old'), id: 1, ...BARE };
    expect(verdictOf([old, old, ...ROWS])).toMatchObject({ rows: 7, fault: null });
    expect(verdictOf([old])).toMatchObject({ rows: 1, fault: null });
    expect(faultIn([old, ...ROWS.slice(1)])).toMatch(/removed before row 12/);
  });

  it('still verifies after a trim, but not after other rows are removed', () => {
    const chain = new AuditChain('n1', []);
    const kept = rowsOf([event('a'), event('b'), event('c')], chain);
    const [, last] = kept as [StoredAuditEvent, StoredAuditEvent];
    const note = createAuditLogTruncationEvent(
      'command',
      { place: last.place ?? 0, hash: last.hash ?? '' },
      5,
    );
    const rows = [...kept.slice(2), ...rowsOf([note, event('d')], chain)];
    expect(verdictOf(rows)).toMatchObject({ rows: 3, place: 5, fault: null });
    expect(faultIn(rows.slice(1))).toBe('1 row(s) removed before row 11 (place 4)');
    expect(faultIn([{ ...(rows[0] as StoredAuditEvent), action: 'x' }, ...rows.slice(1)])).toMatch(
      /^row 13 \(place 3\) was changed/,
    );
  });

  it('is detected as rewritten or truncated by comparison with known hashes', () => {
    const anew = rowsOf(['a', 'b', 'x', 'd', 'e'].map(event));
    expect(faultIn(anew)).toBeNull();
    expect(faultIn(anew, ROWS)).toBe('row 13 (place 3) does not match its known hash');
    expect(faultIn(ROWS.slice(0, 3))).toBeNull();
    expect(faultIn(ROWS.slice(0, 3), ROWS.slice(4))).toBe('2 row(s) removed after place 3');
    expect(faultIn(ROWS, ROWS)).toBeNull();
  });
});
