import { describe, expect, it } from '@jest/globals';
import {
  AUDIT_EVENT_KINDS,
  sanitizeAuditEvent,
  type AuditEvent,
  type StoredAuditEvent,
} from '@metad/diagnosis/audit/audit-event.js';
import { AuditChainVerifier } from '@metad/diagnosis/audit/audit-chain-verifier.js';
import type { AuditQuery, AuditStore } from '../../src/audit/audit-store.js';

export const ALL: AuditQuery = { before: null, limit: 1_000, kind: null, actor: null };
export const event = (action: string, more: Partial<AuditEvent> = {}): AuditEvent => ({
  at: 1_764_000_000_000,
  kind: 'command',
  via: 'nats',
  actor: null,
  provedBy: null,
  action,
  namespace: 'prod',
  commandId: null,
  outcome: 'VERSION_CONFLICT',
  details: {},
  ...more,
});
export const act = (action: string): AuditEvent => event(action, { kind: 'administration' });
export const actionsOf = (events: readonly AuditEvent[]): string[] =>
  events.map(({ action }) => action);

/**
 * Verifies node n1's hash chains over the rows (newest first). Returns an error or null per audit
 * kind.
 */
export const faultsIn = (rows: readonly StoredAuditEvent[]): (string | null)[] =>
  AUDIT_EVENT_KINDS.map((kind) => {
    const check = new AuditChainVerifier('n1', kind);
    for (const row of rows) check.take(row);
    return check.end().fault;
  });
export const SOUND = AUDIT_EVENT_KINDS.map(() => null);

/**
 * Defines the contract tests that every audit store must pass. `begin` creates an empty store for
 * node n1 that retains at most a few hundred rows, and returns a function that opens or reopens it.
 */
export function describeAuditStore(name: string, begin: () => Promise<() => AuditStore>): void {
  describe(`an audit ${name}`, () => {
    it('lists appended events newest first, with paging and filters', async () => {
      const store = (await begin())();
      const who = { actor: 'x', provedBy: 'token:y', commandId: 'c1' };
      const first = event('a', { ...who, details: { message: 'it is 8' } });
      const stored = [...(await store.append([first, event('b')]))];
      stored.push(...(await store.append([act('c')])));
      const all = await store.list(ALL);
      expect(actionsOf(all)).toEqual(['c', 'b', 'a']);
      expect(all[2]).toMatchObject(first);
      expect(stored).toEqual([...all].reverse());
      const page = await store.list({ ...ALL, limit: 2 });
      const next = await store.list({ ...ALL, before: page[1]?.id ?? 0 });
      expect(actionsOf(next)).toEqual(['a']);
      expect(actionsOf(await store.list({ ...ALL, kind: 'administration' }))).toEqual(['c']);
      for (const actor of ['x', 'token:y']) {
        expect(actionsOf(await store.list({ ...ALL, actor }))).toEqual(['a']);
      }
      await store.close();
    });

    it('stores arbitrary strings exactly as they were hashed', async () => {
      const store = (await begin())();
      const strange = '\u0000\ud800"\\\n\u{1f600}';
      const details = { [strange]: strange, z: [1e21, 1e-7, -0, 0.1, null], a: { 2: '', 1: {} } };
      await store.append([sanitizeAuditEvent(event(strange, { actor: strange, details }))]);
      const rows = await store.list(ALL);
      expect(rows[0]?.action).toBe('\u{fffd}\u{fffd}"\\\u{fffd}\u{1f600}');
      expect(faultsIn(rows)).toEqual(SOUND);
      await store.close();
    });

    it('continues the hash chain of each kind across restarts', async () => {
      const open = await begin();
      for (const round of ['a', 'b', 'c']) {
        const store = open();
        await store.append([event(round), act(round), event(round)]);
        await store.append([act(round)]);
        await store.close();
      }
      const store = open();
      const rows = await store.list(ALL);
      expect(rows.map(({ place }) => place)).toEqual([6, 6, 5, 5, 4, 4, 3, 3, 2, 2, 1, 1]);
      expect(faultsIn(rows)).toEqual(SOUND);
      await store.close();
    });

    it('keeps the chains verifiable after pruning, and reveals that more old rows were removed', async () => {
      const open = await begin();
      let store = open();
      const written: StoredAuditEvent[] = [];
      let oldest = 1;
      for (let round = 0; oldest < 150; round += 1) {
        const more = Array.from({ length: 10 }, (_, at) => event(`${round}-${at}`));
        written.push(...(await store.append([...more, act(`${round}`)])));
        oldest = (await store.list(ALL)).at(-1)?.id ?? 0;
        if (round % 10 === 9) {
          await store.close();
          store = open();
        }
      }
      const rows = await store.list(ALL);
      expect(faultsIn(rows)).toEqual(SOUND);
      const kept = new Set(rows.map(({ id }) => id));
      expect(written.filter(({ id }) => kept.has(id))).toEqual([...rows].reverse());
      expect(faultsIn(rows.slice(0, -5))).not.toEqual(SOUND);
      await store.close();
    });
  });
}
