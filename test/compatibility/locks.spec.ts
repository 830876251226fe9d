import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from '@jest/globals';
import { asLogIndex, asRaftTerm } from '@metad/foundation';
import { BUILT_IN_KINDS } from '@metad/kinds/rules';
import type { ApplyResult } from '@metad/state-machine';
import { StateMachineHarness } from '@metad/state-machine/testing';

// The golden file holds a log with every decision about a lock, and the results of that log.
// Every later release must produce the same results from these bytes.
const PATH = join(import.meta.dirname, 'golden/locks-level-3.json');

function writeLog(): string[] {
  const log = new StateMachineHarness(BUILT_IN_KINDS);
  log.level = 3;
  const key = { group: 'nightly', name: 'lock' };
  const acquire = (owner: string, ttlMs: number, fence?: number) =>
    log.send('_AcquireLock', { ...key, owner, ttlMs }, fence ? { expect: { fence } } : {});
  const release = (owner: string) => log.send('_ReleaseLock', { ...key, owner });
  acquire('one', 1_000);
  acquire('two', 1_000);
  acquire('one', 1_000, 1);
  acquire('one', 2_000, 1);
  release('two');
  log.now += 2_000;
  acquire('one', 2_000, 1);
  release('one');
  acquire('two', 1_000);
  release('two');
  acquire('one', 1_000);
  log.now += 1_000;
  log.expire();
  return log.entries.map(({ data }) => Buffer.from(data).toString('base64'));
}

function replay(entries: readonly string[]) {
  const machine = new StateMachineHarness(BUILT_IN_KINDS).newMachine(() => undefined);
  return entries.map((data, at) => {
    const place = { index: asLogIndex(at + 1), term: asRaftTerm(1) };
    const entry = { ...place, change: null, data: Buffer.from(data, 'base64') };
    const result = machine.apply({ ...entry, kind: 'command' }, undefined);
    const outcome = (result as ApplyResult | undefined)?.outcome;
    const decision = outcome?.accepted
      ? { fence: outcome.fence, events: outcome.events }
      : outcome?.rejection;
    return { ...decision, digest: machine.digest() };
  });
}

it('replays the commands of locks, as written at feature level 3', () => {
  if (!existsSync(PATH)) {
    const entries = writeLog();
    writeFileSync(PATH, `${JSON.stringify({ entries, results: replay(entries) }, null, 2)}\n`);
  }
  const { entries, results } = JSON.parse(readFileSync(PATH, 'utf8'));
  expect(replay(entries)).toEqual(results);
});
