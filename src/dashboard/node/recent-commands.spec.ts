import { describe, expect, it } from '@jest/globals';
import { MetadError } from '@metad/contract';
import type { AppliedEntry } from '@metad/eventsourcing';
import { asLogIndex, asLogTime, asPartitionId, asRaftTerm } from '@metad/foundation';
import { CommandRejectionEmitter } from '../../command/command-rejection-emitter.js';
import { RecentRejections, summarizeRejection } from '../../command/recent-rejections.js';
import { EntryRing } from '../../events/entry-ring.js';
import { BUILT_IN_KINDS } from '@metad/kinds/rules';
import { isShownInRecentCommands, recentCommands } from './recent-commands.js';

const change = { type: 'ResourceAssigned', kind: 'resource', namespace: 'prod', key: 'acme/db-1' };
const made = { data: {}, version: 1, before: null, after: null };
const entry = (partition: number, index: number, rest: Partial<AppliedEntry> = {}) => ({
  partition: asPartitionId(partition),
  index: asLogIndex(index),
  term: asRaftTerm(1),
  time: asLogTime(index),
  commandId: 'c',
  command: 'AssignResource',
  actor: 'me',
  provedBy: null,
  reason: null,
  changes: [{ ...change, ...made }],
  prolonged: [],
  rejected: null,
  ...rest,
});
const rejectionWith = (details: object) => ({
  namespace: 'prod',
  command: 'AssignResource',
  error: new MetadError('VERSION_CONFLICT', 'it is 8', { ...details }),
});
const refusal = (details: object) => summarizeRejection(rejectionWith(details), 50);

describe('recent commands', () => {
  it('list applied and rejected commands, newest first', () => {
    const facts = recentCommands(
      [entry(1, 2), entry(1, 1, { changes: [] })],
      [refusal({})],
      BUILT_IN_KINDS,
    );
    expect(facts.map(({ outcome, at }) => [outcome, at])).toEqual([
      ['refused', 50],
      ['applied', 2],
      ['unchanged', 1],
    ]);
    expect(facts[1]).toMatchObject({ record: { kind: 'resource', id: 'acme/db-1' }, actor: 'me' });
  });

  it('name declared events and causes, but no input', () => {
    const intent = { command: 'MoveTenant', event: 'TenantMoved', input: { to: 'eu-2' } };
    const entryOf = (index, ...origins) =>
      entry(1, index, { changes: origins.map((origin) => ({ ...change, ...made, origin })) });
    const entries = [
      entryOf(3, { intent }, { intent }, { cause: 'remainder' }),
      entryOf(2, { cause: 'cascade' }),
      entry(1, 1),
    ];
    const facts = recentCommands(entries, [], BUILT_IN_KINDS);
    expect(facts.map(({ message }) => message)).toEqual([
      'event TenantMoved',
      'cause: cascade',
      null,
    ]);
    expect(JSON.stringify(facts)).not.toContain('eu-2');
  });

  it('merge a rejection by the state machine with its log entry', () => {
    const rejected = entry(1, 9, { changes: [], rejected: 'VERSION_CONFLICT' });
    const record = { kind: 'db', id: 'db-1' };
    const facts = recentCommands(
      [rejected],
      [refusal({ position: 'm1.abcdef.1.9', record })],
      BUILT_IN_KINDS,
    );
    expect(facts).toHaveLength(1);
    expect(facts[0]).toMatchObject({
      key: '1/9',
      message: 'it is 8',
      actor: 'me',
      record: { kind: 'resource', id: 'db-1' },
    });
  });
});

describe('the ring of applied entries', () => {
  it('returns the newest entries of all partitions in arrival order, without no-ops', () => {
    const ring = new EntryRing({ entriesMax: 4, bytesMax: 1_000, entriesMin: 4 });
    const noop = { command: null, changes: [] };
    for (const each of [entry(1, 1), entry(2, 1), entry(1, 2, noop), entry(2, 2), entry(1, 3)]) {
      ring.push(each, 1);
    }
    const newest = (count: number) =>
      ring
        .newest(count, isShownInRecentCommands)
        .map(({ partition, index }) => `${partition}/${index}`);
    expect(newest(10)).toEqual(['1/3', '2/2', '2/1']);
    expect(newest(2)).toEqual(['1/3', '2/2']);
  });
});

describe('refused commands', () => {
  it('are kept up to a limit, newest first', () => {
    const rejections = new CommandRejectionEmitter({ error: () => undefined });
    let now = 0;
    const recentRejections = new RecentRejections(rejections, { now: () => (now += 1) });
    const rejection = { ...rejectionWith({}), body: null, via: 'nats', provedBy: null } as const;
    for (let count = 0; count < 300; count += 1) rejections.report(rejection);
    const kept = recentRejections.newest();
    expect([kept.length, kept[0]?.at, kept.at(-1)?.at]).toEqual([256, 300, 45]);
  });
});
