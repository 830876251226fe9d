import { createReadStream, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { expect, it } from '@jest/globals';
import { asLogIndex, asRaftTerm } from '@metad/foundation';
import { BUILT_IN_KINDS } from '@metad/kinds/rules';
import { encodeJsonLogEntry, hashErasureScope } from '@metad/state-machine';
import { EMPTY_RAFT_CONFIG, StateMachineHarness } from '@metad/state-machine/testing';
import { createUnreleased } from './released-files.js';

// The golden file holds a log with `retain` and `erase` entries, and the horizons, erasures and state
// digest that result. Every later release must produce the same results from these bytes.
const PATH = join(import.meta.dirname, 'golden/retention-level-3.json');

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
  const { entries, results } = JSON.parse(readFileSync(PATH, 'utf8'));
  expect(replay(entries)).toEqual(results);
});

it('restores the remembered erasures from a snapshot taken at feature level 4', async () => {
  const path = join(import.meta.dirname, 'golden/erasures-level-4.golden');
  const log = new StateMachineHarness(BUILT_IN_KINDS);
  log.level = 4;
  const record = (at: number) => ({ namespace: 'prod', kind: 'tenant', key: `é${at}` });
  const records = Array.from({ length: 1_001 }, (_, at) => record(at));
  for (const scope of [...records, { namespace: 'prod' }, record(500)]) {
    log.commit(encodeJsonLogEntry('erase', log.stamp(), { scope, now: false }));
  }
  const { machine } = log;
  await createUnreleased(path, 4, () => buffer(machine.capture().chunks()));
  const restored = log.newMachine(() => undefined);
  const meta = { index: machine.appliedIndex(), term: machine.appliedTerm() };
  await restored.restore({ ...meta, conf: EMPTY_RAFT_CONFIG }, createReadStream(path));
  expect(restored.digest()).toBe(machine.digest());
  const { items, forgottenThrough } = restored.erasures();
  // The repeated erasure replaces its earlier item, and so displaces no other.
  expect([items.length, forgottenThrough]).toEqual([1_000, 2]);
  expect(items.slice(-2)).toEqual([
    { hash: hashErasureScope({ namespace: 'prod' }), index: 1_002 },
    { hash: hashErasureScope(record(500)), index: 1_003 },
  ]);
});
