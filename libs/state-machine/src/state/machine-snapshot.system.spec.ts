import { describe, expect, it } from '@jest/globals';
import { asLogIndex, asRaftTerm } from '@metad/foundation';
import { BUILT_IN_KINDS } from '@metad/kinds/rules';
import { StateMachineHarness, EMPTY_RAFT_CONFIG } from '../testing/state-machine-harness.js';

const labels = { pad: 'x'.repeat(200) };
const assign = (log: StateMachineHarness, at: number, node: string) =>
  log.send('AssignResource', { tenantId: 't', resourceId: `r${at}`, node, labels });

function filled(records = 2_000) {
  const log = new StateMachineHarness(BUILT_IN_KINDS);
  for (let at = 0; at < records; at += 1) assign(log, at, 'n1');
  return log;
}

async function restoredFrom(log: StateMachineHarness, chunks: Uint8Array[], index: number) {
  const machine = log.newMachine(() => undefined);
  const meta = { index: asLogIndex(index), term: asRaftTerm(1), conf: EMPTY_RAFT_CONFIG };
  await machine.restore(meta, each(chunks));
  return machine;
}

async function* each(chunks: readonly Uint8Array[]): AsyncGenerator<Uint8Array> {
  yield* chunks;
}

async function chunksOf(log: StateMachineHarness): Promise<Uint8Array[]> {
  const chunks: Uint8Array[] = [];
  const image = log.machine.capture();
  for await (const chunk of image.chunks()) chunks.push(chunk);
  image.release();
  return chunks;
}

describe('a snapshot', () => {
  it('reflects the moment of its capture, whatever is applied while it is read', async () => {
    const log = filled();
    const digest = log.machine.digest();
    const first = log.applied[0]?.commandId as string;
    const outcome = log.machine.outcomeOf('prod', first);
    const image = log.machine.capture();
    const chunks: Uint8Array[] = [];
    let round = 0;
    for await (const chunk of image.chunks()) {
      chunks.push(chunk);
      for (let at = 0; at < 50; at += 1) assign(log, at * 7 + round, `n${round}`);
      log.send('ReleaseResource', { tenantId: 't', resourceId: `r${1_999 - round}` });
      round += 1;
    }
    expect(round).toBeGreaterThan(2);
    image.release();
    const copy = await restoredFrom(log, chunks, 2_000);
    expect(copy.digest()).toBe(digest);
    expect(copy.outcomeOf('prod', first)).toEqual(outcome);
    for (const entry of log.entries.slice(2_000)) copy.apply(entry, undefined);
    expect(copy.digest()).toBe(log.machine.digest());
  });

  it('can be split into chunks anywhere', async () => {
    const log = filled(20);
    const bytes = Buffer.concat(await chunksOf(log));
    const crumbs = Array.from({ length: Math.ceil(bytes.length / 7) }, (_, at) =>
      bytes.subarray(at * 7, at * 7 + 7),
    );
    const copy = await restoredFrom(log, crumbs, 20);
    expect(copy.digest()).toBe(log.machine.digest());
  });

  it.each([
    ['a lost end', (text: string) => text.slice(0, text.lastIndexOf('\nE') + 1)],
    ['half a line', (text: string) => text.slice(0, -5)],
    ['a lost record', (text: string) => text.replace('N{"count":5', 'N{"count":6')],
    ['a record too many', (text: string) => text.replace('N{"count":5', 'N{"count":4')],
    ['a changed record', (text: string) => text.replace('"node":"n1"', '"node":"n2"')],
    ['a lost command', (text: string) => text.replace('C{"count":5', 'C{"count":4')],
    ['a lost outcome', (text: string) => text.replace(/\nO.*/, '')],
    ['a newer level', (text: string) => text.replace('"level":1', '"level":99')],
  ])('is rejected with %s, and the state is unchanged', async (_what, damage) => {
    const log = filled(5);
    const whole = Buffer.concat(await chunksOf(log)).toString('latin1');
    const text = damage(whole);
    expect(text).not.toBe(whole);
    const machine = log.replay();
    const meta = { index: asLogIndex(5), term: asRaftTerm(1), conf: EMPTY_RAFT_CONFIG };
    await expect(machine.restore(meta, each([Buffer.from(text, 'latin1')]))).rejects.toThrow();
    expect(machine.digest()).toBe(log.machine.digest());
  });

  it('is rejected if its index differs from its metadata', async () => {
    const log = filled(5);
    await expect(restoredFrom(log, await chunksOf(log), 6)).rejects.toThrow(/index/);
  });
});
