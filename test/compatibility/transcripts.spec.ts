import { expect, it } from '@jest/globals';
import { loadKeyHashFunction } from '@metad/contract';
import { BUILT_IN_KINDS } from '@metad/kinds/rules';
import { replayLog } from '@metad/raft';
import { encodeJsonLogEntry } from '@metad/state-machine';
import { StateMachineHarness } from '@metad/state-machine/testing';
import { stateDigest } from '../../libs/state-machine/src/state/machine-snapshot.js';
import {
  changeLayoutInMemory,
  readLog,
  storeLayout,
} from '@metad/backup/testing/memory-layout-change.js';
import { readGoldenJson } from './released-files.js';

const about = 'A kind';
const fields = { email: { type: 'text' } };
const note = { kind: 'note', about, key: ['name'], fields, uniqueInNamespace: ['email'] };
const beat = { kind: 'beat', about, key: ['name'], fields: {}, ttl: 'required', history: false };

async function writeTranscript() {
  await loadKeyHashFunction();
  const log = Object.assign(new StateMachineHarness(BUILT_IN_KINDS), {
    level: 8,
    isGathered: true,
  });
  for (const written of [note, beat]) log.kinds({ type: 'ApplyKind', written });
  log.send('PutNote', { name: 'a', email: 'a' });
  log.send('PutBeat', { name: 'a', ttlMs: 9_000 });
  log.commit(encodeJsonLogEntry('retain', log.stamp(), { through: 'now' }));
  log.now += 1_000;
  const cause = { provedBy: 'token:ops', meta: { actor: 'ops', reason: 'a test' } };
  log.send('PutNote', { name: 'b', email: 'b' }, cause);
  log.send('DeleteNote', { name: 'a' });
  for (const name of ['a', 'b']) log.send('PutBeat', { name, ttlMs: 9_000 });
  log.send('_AcquireLock', { group: 'g', name: 'l', owner: 'ops', ttlMs: 9_000 });

  const { stores } = await changeLayoutInMemory(await storeLayout([log]), { partitions: 1 });
  const { meta } = stores.snapshots.newestUpTo(1, log.machine.horizonIndex());
  const base = [];
  for await (const chunk of stores.snapshots.read(1, meta.index)) base.push(chunk);
  const entries = (await readLog(stores, 1, meta.index)).map(({ data }) => data);
  // Only a partition with many records has this step.
  const stamp = { ...log.stamp(), monotonic: 0 };
  entries.splice(-2, 0, encodeJsonLogEntry('transcribed', stamp, { step: 'index', records: 2 }));
  const encode = (bytes) => Buffer.from(bytes).toString('base64');
  return { meta, base: encode(Buffer.concat(base)), entries: entries.map(encode) };
}

async function replay({ meta, base, entries }) {
  const results = [];
  const machine = new StateMachineHarness(BUILT_IN_KINDS).newMachine((applied) =>
    results.push({ ...applied, digest: stateDigest(machine.state) }),
  );
  const toEntry = (text, at) => {
    const data = Buffer.from(text, 'base64');
    return { index: meta.index + at + 1, term: meta.term + 1, kind: 'command', data, change: null };
  };
  const snapshot = { meta, chunks: [Buffer.from(base, 'base64')] };
  await replayLog(machine, { snapshot, read: () => [entries.map(toEntry)] });
  return results;
}

it('replays a transcript of level 8 from a snapshot inside it', async () => {
  const { results, ...stored } = await readGoldenJson('transcript', 8, async () => {
    const transcript = await writeTranscript();
    return { ...transcript, results: await replay(transcript) };
  });
  expect(results.flatMap(({ changes }) => changes)).toHaveLength(4);
  expect(await replay(stored)).toEqual(results);
});
