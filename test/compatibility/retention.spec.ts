import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from '@jest/globals';
import { asLogIndex, asRaftTerm } from '@metad/foundation';
import { BUILT_IN_KINDS } from '@metad/kinds/rules';
import { encodeJsonLogEntry, type RetainEntryPayload } from '@metad/state-machine';
import { StateMachineHarness } from '@metad/state-machine/testing';

// The golden file holds a log with `retain` and `erase` entries, and the horizons, erasures and state
// digest that result. Every later release must produce the same results from these bytes.
const PATH = join(import.meta.dirname, 'golden/retention-level-3.json');

function writeLog(): string[] {
  const log = new StateMachineHarness(BUILT_IN_KINDS);
  log.level = 3;
  const place = (cell: string) => log.send('PlaceTenant', { tenantId: 'acme', cell });
  const retain = (payload: RetainEntryPayload) =>
    log.commit(encodeJsonLogEntry('retain', log.stamp(), payload));
  const scope = { namespace: 'prod', kind: 'tenant', key: 'acme' };
  const erase = (now: boolean) =>
    log.commit(encodeJsonLogEntry('erase', log.stamp(), { scope, now }));
  for (const cell of ['a', 'b', 'c']) {
    place(cell);
    retain({ policy: { keepMs: 8_000, maxEntries: null, revision: 2 } });
    log.now += 4_000;
  }
  retain({ policy: { keepMs: 8_000, maxEntries: null, revision: 1 } });
  retain({ policy: { keepMs: null, maxEntries: 3, revision: 3 } });
  retain({ through: { index: asLogIndex(7), at: log.now } });
  log.wallOffset = -5_000;
  erase(true);
  log.send('EvictTenant', { tenantId: 'acme' });
  erase(false);
  erase(true);
  retain({ through: 'now' });
  log.commit(encodeJsonLogEntry('digest', log.stamp(), { agreed: null }));
  return log.entries.map(({ data }) => Buffer.from(data).toString('base64'));
}

function replay(entries: readonly string[]) {
  let erased: unknown;
  const machine = new StateMachineHarness(BUILT_IN_KINDS).newMachine((entry) => {
    erased = entry.erased;
  });
  const steps = entries.map((data, at) => {
    const place = { index: asLogIndex(at + 1), term: asRaftTerm(1), change: null };
    machine.apply({ ...place, kind: 'command', data: Buffer.from(data, 'base64') }, undefined);
    return { ...machine.horizon(), marks: machine.futureHorizons(), erased };
  });
  return { steps, digest: machine.mark?.digest };
}

it('replays retention and erasure, as written at feature level 3', () => {
  if (!existsSync(PATH)) {
    const entries = writeLog();
    writeFileSync(PATH, `${JSON.stringify({ entries, results: replay(entries) }, null, 2)}\n`);
  }
  const { entries, results } = JSON.parse(readFileSync(PATH, 'utf8'));
  expect(replay(entries)).toEqual(results);
});
