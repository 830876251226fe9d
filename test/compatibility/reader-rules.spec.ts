import { expect, it } from '@jest/globals';
import { READER_LIMITS } from '@metad/contract';
import { readerReportSchema, readerWaitSchema } from '@metad/contract/requests';
import { BUILT_IN_KINDS } from '@metad/kinds/rules';
import { encodeJsonLogEntry } from '@metad/state-machine';
import { StateMachineHarness } from '@metad/state-machine/testing';
import { readGoldenJson } from './released-files.js';

const reader = (id, name = 'job') => ({ kind: 'tenant', id, name, instance: 'pod' });
const model = { ...reader('m'), kind: '@model', modelVersion: 1 };

function startLog(level) {
  const log = new StateMachineHarness(BUILT_IN_KINDS);
  log.level = level;
  const entries = [];
  const commit = (type, payload) => {
    entries.push(encodeJsonLogEntry(type, log.stamp(), payload));
    log.commit(entries.at(-1));
  };
  /** Returns the snapshot, and the table that a replica reads from it. */
  const capture = async () => {
    const chunks = [];
    for await (const chunk of log.machine.capture().chunks()) chunks.push(Buffer.from(chunk));
    const { machine } = new StateMachineHarness(BUILT_IN_KINDS);
    await machine.restore(
      { index: entries.length, term: log.term },
      log.machine.capture().chunks(),
    );
    return [Buffer.concat(chunks).toString(), machine.readers];
  };
  return { log, entries, commit, capture };
}

function countRegistered(level) {
  const { log, commit } = startLog(level);
  return [...'abcde'].map((name) => {
    const register = Array.from({ length: 4_097 }, (_, at) => reader(`${name}${at}`, name));
    commit('readers', { namespace: 'prod', register });
    return log.machine.readers.list('prod').length;
  });
}

it('keeps the limits, the closed readers and the kept readers of level 9', async () => {
  const { entries, commit, capture } = startLog(9);
  commit('readers', { namespace: 'prod', register: [reader('a'), reader('b'), model] });
  commit('readers', { namespace: 'prod', close: [{ kind: 'tenant', id: 'a' }] });
  commit('readers', { namespace: 'prod', register: [reader('a')] });
  const [afterClose, closed] = await capture();
  expect(closed.hasClosed('prod', reader('a'))).toBe(true);
  commit('incarnation', { versionsSkipped: 1, keepsReaders: true });
  const [afterRestore, kept] = await capture();
  // The time in which other readers can register starts again, and read models register by themselves.
  expect(kept.capture()).toEqual({
    sinceAge: null,
    namespaces: [['prod', [{ ...reader('b'), version: 1 }]]],
  });

  const stored = {
    entries: entries.map((entry) => Buffer.from(entry).toString('base64')),
    snapshots: [afterClose, afterRestore],
    registered: countRegistered(9),
    closedMax: READER_LIMITS.closedMax,
    report: readerReportSchema.parse({
      report: 'w',
      inbox: 'i',
      node: 'n1',
      position: 'p',
      failure: 'a: no',
    }),
    wait: readerWaitSchema.parse({ wait: true, filter: { kind: 'tenant' }, requireSuccess: true }),
  };
  expect(stored).toEqual(await readGoldenJson('reader-rules', 9, () => stored));
});

it('applies none of these rules at level 8', () => {
  expect(countRegistered(8)).toEqual(Array(5).fill(4_096));
  const { log, commit } = startLog(8);
  commit('readers', { namespace: 'prod', register: [reader('a')], close: [reader('a')] });
  expect(log.machine.readers.list('prod')).toHaveLength(1);
  commit('incarnation', { versionsSkipped: 1, keepsReaders: true });
  expect(log.machine.readers.namespaces()).toEqual([]);
});
