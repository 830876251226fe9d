import { appendFileSync, mkdtempSync, readdirSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, expect, it } from '@jest/globals';
import { AuditLog } from './audit-log.js';
import { AuditQueue } from './audit-queue.js';
import { FileAuditStore } from './file-audit-store.js';
import { Unstorable, type AuditStore } from './audit-store.js';
import type { AuditEvent, StoredAuditEvent } from '@metad/diagnosis/audit/audit-event.js';
import { systemClock } from '@metad/wire';
import { AdminRouter } from '../admin/admin-router.js';
import {
  act,
  actionsOf,
  ALL,
  describeAuditStore,
  event,
  faultsIn,
  SOUND,
} from '../../test/contract/audit-store.suite.js';
import { MutatingAdminOperation, ReadOnlyAdminOperation } from '../admin/admin-operation.js';
import type { Logger } from '../common/logger.js';
import { AuditOperations } from './audit.operations.js';

const folder = mkdtempSync(join(tmpdir(), 'metad-audit-'));
afterAll(() => rmSync(folder, { recursive: true }));

let stores = 0;
const fileOf = (name: string) => join(folder, name, 'audit.jsonl');
const fileStore = (path = fileOf(`s${(stores += 1)}`)) => new FileAuditStore(path, 'n1', 9_000, 3);

describeAuditStore('file', async () => {
  const path = fileOf(`s${(stores += 1)}`);
  return () => fileStore(path);
});

it('audit files rotate, the oldest is deleted, and IDs keep rising after a restart and a torn line', async () => {
  const path = fileOf('rotating');
  for (let round = 0; round < 100; round += 1) {
    await fileStore(path).append([event(`${round}`)]);
    if (round === 90) appendFileSync(path, '{"id":99999,"torn');
  }
  const files = readdirSync(join(folder, 'rotating'));
  expect(files.sort()).toEqual(['audit.jsonl', 'audit.jsonl.1', 'audit.jsonl.2']);
  for (const name of files) {
    expect(statSync(join(folder, 'rotating', name)).size).toBeLessThan(9_500);
  }
  const all = await fileStore(path).list(ALL);
  expect(all[0]).toMatchObject({ action: '99' });
  expect(faultsIn(all)).toEqual(SOUND);
  const ids = all.map(({ id }) => id);
  expect(ids).toEqual([...ids].sort((a, b) => b - a));
});

describe('the audit queue', () => {
  it('drops and counts the oldest events, rejections before admin operations', () => {
    const queue = new AuditQueue(4);
    for (const name of ['a1', 'a2']) queue.push(act(name));
    for (const name of ['c1', 'c2', 'c3']) queue.push(event(name));
    expect(queue.drops).toEqual({ administration: 0, command: 1, access: 0 });
    for (const name of ['a3', 'a4', 'a5']) queue.push(act(name));
    expect(actionsOf(queue.take(10))).toEqual(['a2', 'a3', 'a4', 'a5']);
    expect(queue.drops).toEqual({ administration: 1, command: 3, access: 0 });
  });
});

describe('the audit log', () => {
  /**
   * A fake store that is unreachable until a test enables it. It always rejects `poisoned` events.
   */
  class FragileStore implements AuditStore {
    isAway = true;
    readonly stored: AuditEvent[] = [];
    async append(events: readonly AuditEvent[]): Promise<readonly StoredAuditEvent[]> {
      if (this.isAway) throw new Error('away');
      if (events.some(({ action }) => action === 'poisoned')) throw new Unstorable('bad');
      this.stored.push(...events);
      return events.map((each, at) => ({ id: at, ...each, place: null, hash: null }));
    }
    async list(): Promise<readonly StoredAuditEvent[]> {
      if (this.isAway) throw new Error('away');
      return this.stored
        .map((each, at) => ({ id: at + 1, ...each, place: null, hash: null }))
        .reverse();
    }
    async close(): Promise<void> {}
  }
  const logOn = (store: AuditStore, queueMax = 10) => {
    const troubles: string[] = [];
    const warn = (_about: object, reason: string) => troubles.push(reason);
    const clock = { ...systemClock, after: () => () => undefined };
    return { log: new AuditLog(store, clock, { warn } as unknown as Logger, queueMax), troubles };
  };

  it('never waits for its store, but drops and counts the oldest events', async () => {
    const store = new FragileStore();
    const { log, troubles } = logOn(store);
    for (let at = 0; at < 25; at += 1) log.record(event(`${at}`));
    for (let attempt = 0; attempt < 4; attempt += 1) {
      // The first failures are not logged, because the tables do not exist yet at a first start.
      if (attempt < 3) expect(troubles).toEqual([]);
      await expect(log.list(ALL)).rejects.toThrow('away');
    }
    expect(troubles).toEqual(['failed to store audit events']);
    expect([log.waiting, log.drops.command, log.counts.command]).toEqual([10, 15, 25]);
    store.isAway = false;
    expect(await log.list(ALL)).toHaveLength(10);
    expect(log.waiting).toBe(0);
  });

  it('drops events that can never be stored instead of blocking later ones', async () => {
    const store = new FragileStore();
    store.isAway = false;
    const { log } = logOn(store);
    log.record(event('poisoned'));
    await log.list(ALL);
    log.record(event('good'));
    expect(actionsOf(await log.list(ALL))).toEqual(['good']);
    expect(log.drops.command).toBe(1);
  });

  it('stores queued events before it stops, and does not hang if the store fails', async () => {
    const store = new FragileStore();
    const { log } = logOn(store);
    log.record(event('a'));
    await log.stop();
    expect(log.waiting).toBe(1);
    store.isAway = false;
    const another = logOn(store).log;
    another.record(event('b'));
    await another.stop();
    expect(actionsOf(store.stored)).toEqual(['b']);
  });

  it('is read through audit.list, in pages that fit into a reply', async () => {
    const store = fileStore();
    const router = new AdminRouter();
    const { log } = logOn(store, 1_000);
    router.register(new AuditOperations(log));
    const details = { text: 'x'.repeat(3_000) };
    for (let at = 0; at < 3; at += 1) log.record(event(`${at}`, { details }));
    type Page = { items: { action: string }[]; cursor?: string };
    const list = (body: object) => router.execute('audit', 'list', body) as Promise<Page>;
    const first = await list({ limit: 2 });
    expect(first.items.map(({ action }) => action)).toEqual(['2', '1']);
    const rest = await list({ limit: 2, cursor: first.cursor });
    expect([rest.items.map(({ action }) => action), rest.cursor]).toEqual([['0'], undefined]);
    await expect(list({ cursor: '1 OR 1=1' })).rejects.toMatchObject({ code: 'INVALID_ARGUMENT' });
    expect(router.onlyReads('audit', 'list')).toBe(false);
  });
});

describe('admin operations', () => {
  it('are reported with their caller and outcome, except for reads and requests from nodes', async () => {
    const { z } = await import('zod');
    const router = new AdminRouter();
    const acts: unknown[] = [];
    router.onOperation((one) => acts.push(one));
    const schema = z.strictObject({ name: z.string() });
    class Operations {
      @MutatingAdminOperation('projection.rebuild', schema)
      async rebuild({ name }: { name: string }) {
        if (name === 'bad') throw new Error('a fault');
        return {};
      }

      @ReadOnlyAdminOperation('projection.show', schema)
      show() {
        return {};
      }
    }
    router.register(new Operations());
    const caller = { via: 'http', actor: null, provedBy: 'token:ops' } as const;
    await router.execute('projection', 'show', { name: 'a' }, caller);
    await router.execute('projection', 'rebuild', { name: 'a' }, caller);
    await router.execute('projection', 'rebuild', { name: 'a' }, { ...caller, via: 'node' });
    await expect(router.execute('projection', 'rebuild', {}, caller)).rejects.toThrow();
    await expect(router.execute('projection', 'rebuild', { name: 'bad' })).rejects.toThrow();
    expect(acts).toMatchObject([
      { ...caller, verb: 'rebuild', body: { name: 'a' }, outcome: 'done' },
      { ...caller, verb: 'rebuild', outcome: 'INVALID_ARGUMENT' },
      { via: 'nats', actor: null, outcome: 'OUTCOME_UNKNOWN' },
    ]);
  });
});
