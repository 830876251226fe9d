import { beforeAll, describe, expect, it } from '@jest/globals';
import { loadKeyHashFunction } from '@metad/contract';
import { hashContent } from '@metad/eventsourcing';
import { asLogIndex, asRaftTerm } from '@metad/foundation';
import { BUILT_IN_KINDS } from '@metad/kinds/rules';
import { encodeCarriedEntry, encodeJsonLogEntry } from '../command-codec.js';
import { EMPTY_RAFT_CONFIG, StateMachineHarness } from '../testing/state-machine-harness.js';
import type { CarriedEntry, CarriedRecord, CarriedSnapshot } from './carried-entry.js';

const START = 1_700_000_000_000;
const DAY_MS = 24 * 3_600_000;
const DB = { tenantId: 'acme', resourceId: 'db' };
const ASSIGN = { ...DB, node: 'n1' };
const NO_CAUSE = { commandId: null, command: null, actor: null, reason: null, rejected: null };

const idMadeAt = (time: number, serial = 0) => {
  const hex = time.toString(16).padStart(12, '0');
  return `${hex.slice(0, 8)}-${hex.slice(8)}-7000-8000-${String(serial).padStart(12, '0')}`;
};

const resource = (changed: Partial<CarriedRecord> = {}): CarriedRecord => ({
  kind: 'resource',
  namespace: 'prod',
  key: 'acme/db',
  version: 1,
  value: ASSIGN,
  ownership: null,
  lease: null,
  createdAt: START,
  updatedAt: START,
  index: 1,
  ...changed,
});

const owned = () =>
  resource({
    version: 2,
    ownership: { owner: 'w1', fence: 17, lease: { ttlMs: 9_000, endsAt: START + 9_000 } },
  });

const changeTo = (after: CarriedRecord, type = 'ResourceAssigned') => {
  const { kind, namespace, key, value } = after;
  return { type, kind, namespace, key, data: value, after };
};

const assigned = (commandId: string, namespace = 'prod') => ({
  namespace,
  command: 'AssignResource',
  commandId,
  data: ASSIGN,
  outcome: {
    accepted: true as const,
    changed: true,
    version: 1,
    fence: null,
    events: [{ type: 'ResourceAssigned', data: ASSIGN }],
    record: resource(),
  },
});

function newLog(): StateMachineHarness {
  const log = new StateMachineHarness(BUILT_IN_KINDS);
  log.level = 3;
  log.wallOffset = START;
  return log;
}

function carry(log: StateMachineHarness, entry: Partial<CarriedEntry>): void {
  log.commit(encodeCarriedEntry({ time: START, ...NO_CAUSE, changes: [], commands: [], ...entry }));
}

function finishMigration(log: StateMachineHarness): void {
  log.term = asRaftTerm(log.term + 1);
  const payload = { versionsSkipped: 0, keepsFences: true };
  log.commit(encodeJsonLogEntry('incarnation', log.stamp(), payload));
}

const codeOf = ({ outcome }) => (outcome.accepted ? null : outcome.rejection.code);

beforeAll(loadKeyHashFunction);

describe('a carried entry', () => {
  it('emits its changes with their versions, cause and time', () => {
    const log = newLog();
    const cause = { commandId: idMadeAt(START), command: 'Batch', actor: 'ops', reason: 'move' };
    const removal = { ...changeTo(resource(), 'ResourceReleased'), after: null };
    carry(log, { ...cause, changes: [changeTo(resource()), removal, changeTo(resource())] });
    expect(log.applied[0]).toMatchObject({ ...cause, time: START, index: 1, provedBy: null });
    expect(log.applied[0].changes.map(({ version, before }) => [version, before])).toEqual([
      [1, null],
      [2, resource()],
      [1, null],
    ]);
    expect(log.machine.records.get('resource', 'prod', 'acme/db')).toEqual(resource());
  });

  it('stores a record that is larger than the limit, and counts it as usage and as a child', () => {
    const log = newLog();
    const tenant = resource({ kind: 'tenant', key: 'acme', value: { tenantId: 'acme' } });
    const large = resource({ value: { ...ASSIGN, node: 'n'.repeat(100_000) } });
    carry(log, { changes: [changeTo(tenant, 'TenantPut'), changeTo(large)] });
    expect(log.machine.records.shareOf('prod').bytes).toBeGreaterThan(100_000);
    expect(log.machine.records.dependentsOf('tenant', 'prod', 'acme')).toBe(1);
  });

  it('lets the owner keep its fence, and gives the next owner a higher one', () => {
    const log = newLog();
    for (let index = 1; index < 17; index += 1) carry(log, {});
    carry(log, { changes: [changeTo(owned(), 'OwnershipClaimed')] });
    finishMigration(log);
    expect(log.applied.at(-1).changes).toEqual([]);
    const renewal = log.send(
      'ClaimOwnership',
      { ...DB, owner: 'w1', ttlMs: 9_000 },
      { expect: { fence: 17 } },
    );
    expect(renewal.outcome).toMatchObject({ accepted: true, fence: 17, version: 2 });
    log.now += 8_999;
    expect(log.expire()).toBe(0);
    log.now += 1;
    expect(log.expire()).toBe(1);
    const claim = log.send('ClaimOwnership', { ...DB, owner: 'w2' });
    expect(claim.outcome).toMatchObject({ accepted: true, fence: 19 });
  });

  it('raises the version counter above a version that exceeds the log index', () => {
    const log = newLog();
    carry(log, { changes: [changeTo(resource({ version: 128 }))] });
    finishMigration(log);
    const { outcome } = log.send('AssignResource', { ...DB, node: 'n2' });
    expect(outcome).toMatchObject({ version: 129 });
  });

  it('moves the end of a renewed lease without a new version', () => {
    const log = newLog();
    carry(log, { changes: [changeTo(owned())] });
    const { kind, namespace, key } = owned();
    const endsAt = START + 14_000;
    carry(log, { time: START + 5_000, renewals: [{ kind, namespace, key, endsAt }] });
    const renewed = { version: 2, ownership: { fence: 17, lease: { endsAt, end: 14_000 } } };
    expect(log.machine.lookup(kind, namespace, key)).toMatchObject(renewed);
    expect(log.applied[1]).toMatchObject({ changes: [], prolonged: [{ after: renewed }] });
  });

  it('answers a retry with the original result, and detects a reused command id', async () => {
    const log = newLog();
    const [commandId, rejectedId] = [idMadeAt(START), idMadeAt(START, 1)];
    const rejection = { code: 'RULE_VIOLATED' as const, rule: 'old-rule', message: 'no' };
    const outcome = { accepted: false as const, rejection, record: null };
    carry(log, { changes: [changeTo(resource())], commands: [assigned(commandId)] });
    carry(log, { commands: [{ ...assigned(rejectedId), outcome }] });
    finishMigration(log);
    const original = { ...assigned(commandId).outcome, index: 1, time: START };
    expect(log.send('AssignResource', ASSIGN, { commandId })).toEqual({
      duplicate: true,
      outcome: original,
    });
    expect(log.send('AssignResource', ASSIGN, { commandId: rejectedId })).toMatchObject({
      duplicate: true,
      outcome,
    });
    const reuse = log.send('AssignResource', { ...DB, node: 'n2' }, { commandId });
    expect(codeOf(reuse)).toBe('COMMAND_ID_REUSED');
    expect((await log.restored()).outcomeOf('prod', commandId)).toEqual(original);
    expect(log.machine.outcomeOf('other', commandId)).toBeNull();
  });

  it('counts the time between terms towards the deduplication window', () => {
    const log = newLog();
    const commandId = idMadeAt(START);
    carry(log, { commands: [assigned(commandId)] });
    log.elect();
    carry(log, { time: START + DAY_MS - 1 });
    expect(log.machine.outcomeOf('prod', commandId)).not.toBeNull();
    carry(log, { time: START + DAY_MS });
    finishMigration(log);
    expect(codeOf(log.send('AssignResource', ASSIGN, { commandId }))).toBe('OUTCOME_UNKNOWN');
  });

  it('evicts the oldest command of any namespace when the table is full', () => {
    const log = newLog();
    log.settings({ commandsRememberedMax: 2 });
    const commands = ['quiet', 'busy', 'busy'].map((name, at) =>
      assigned(idMadeAt(START, at), name),
    );
    for (const command of commands) carry(log, { time: START + log.now, commands: [command] });
    finishMigration(log);
    const isKnown = ({ namespace, commandId }) =>
      log.machine.outcomeOf(namespace, commandId) !== null;
    expect(commands.map(isKnown)).toEqual([false, true, true]);
  });

  it('cannot be sent as a command', () => {
    const log = newLog();
    expect(codeOf(log.send('carried', { changes: [changeTo(resource())] }))).toBe(
      'UNKNOWN_COMMAND',
    );
  });
});

describe('a carried snapshot', () => {
  const commandId = idMadeAt(START - 1_000);
  const content = { namespace: 'prod', command: 'AssignResource', data: ASSIGN };
  const outcome = { accepted: true as const, changed: true, version: 1, fence: null, index: 9 };
  const batchId = idMadeAt(START - 1_000, 1);
  const batchWith = (field: string) => ({
    commands: [
      { command: 'AssignResource', data: { ...ASSIGN, [field]: 'db' }, expect: { [field]: null } },
      { command: 'ReleaseResource', data: DB, expect: { [field]: 'db' } },
    ],
  });
  const batch = { namespace: 'prod', command: 'Batch', data: batchWith('kind') };
  const snapshot = (): CarriedSnapshot => ({
    index: 40,
    term: 1,
    time: START,
    records: [owned()],
    commands: [
      { commandId, ...hashContent(content), outcome: { ...outcome, time: START - 1_000 } },
      { commandId: batchId, ...hashContent(batch), outcome: { ...outcome, time: START - 1_000 } },
    ],
    horizon: START - DAY_MS,
  });

  /** Returns a log that continues after the snapshot, once that has been written and read again. */
  async function migrated(): Promise<StateMachineHarness> {
    const log = newLog();
    const source = log.newMachine(() => undefined);
    await source.restoreCarried(snapshot());
    const meta = { index: asLogIndex(40), term: log.term, conf: EMPTY_RAFT_CONFIG };
    await log.machine.restore(meta, source.capture().chunks());
    log.entries.length = 40;
    finishMigration(log);
    return log;
  }

  it('keeps records and fences, and continues the versions above its index', async () => {
    const log = await migrated();
    expect(log.machine.records.get('resource', 'prod', 'acme/db')).toMatchObject(owned());
    const { outcome: moved } = log.send('AssignResource', { ...DB, node: 'n2' });
    expect(moved).toMatchObject({ version: 41, fence: 17 });
  });

  it('answers a retry briefly, and detects a reused command id', async () => {
    const log = await migrated();
    expect(log.send('AssignResource', ASSIGN, { commandId })).toMatchObject({
      duplicate: true,
      outcome: { ...outcome, brief: true, record: null },
    });
    const reuse = log.send('AssignResource', { ...ASSIGN, type: 'db' }, { commandId });
    expect(codeOf(reuse)).toBe('COMMAND_ID_REUSED');
  });

  it('recognises the retry of a batch whose fields have been renamed', async () => {
    const log = await migrated();
    expect(log.send('Batch', batchWith('type'), { commandId: batchId }).duplicate).toBe(true);
  });

  it('never executes a command id that may have been evicted', async () => {
    const log = await migrated();
    const send = (id: string) => codeOf(log.send('AssignResource', ASSIGN, { commandId: id }));
    expect(send(idMadeAt(START - DAY_MS))).toBe('OUTCOME_UNKNOWN');
    expect(send(idMadeAt(START - 2_000))).toBeNull();
    log.now += DAY_MS;
    expect(send(commandId)).toBe('OUTCOME_UNKNOWN');
    expect(send(idMadeAt(START))).toBeNull();
  });
});
