import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { expect, it } from '@jest/globals';
import { sha256Hex } from '@metad/eventsourcing';
import { diffAppliedKinds } from '@metad/kinds/rules';
import { encodeJsonLogEntry } from '@metad/state-machine';
import { machine, partitionWith, reservation, workload } from '@metad/state-machine/testing';
import { readGoldenJson } from './released-files.js';

// The golden file holds a log with abandoned, misplaced and repeated fragments of declarations, the
// state digest after each, and a snapshot between two fragments. The fragments are unusually short.

function fragmentsOf(...declarations) {
  const { kinds } = partitionWith(...declarations).machine;
  const json = JSON.stringify(diffAppliedKinds({ generation: 0, applied: [] }, kinds));
  const length = Math.ceil(json.length / 3);
  return [0, 1, 2].map((at) => ({
    generation: kinds.generation,
    hash: sha256Hex(json),
    offset: at * length,
    isLast: at === 2,
    text: json.slice(at * length, (at + 1) * length),
  }));
}

const replay = (partition, entries: string[]) =>
  entries.map((text) => {
    const [index, data] = [partition.appliedIndex() + 1, Buffer.from(text, 'base64')];
    partition.apply({ index, term: 1, kind: 'command', change: null, data }, undefined);
    return `generation ${partition.kinds.generation}, digest ${partition.mark?.digest}`;
  });

const readGolden = () =>
  readGoldenJson('kinds-fragments', 4, async () => {
    const log = partitionWith();
    const abandoned = fragmentsOf(workload);
    const [first, second, last] = fragmentsOf({ ...machine, about: '€ 😀' }, reservation);
    for (const fragment of [abandoned[0], first, abandoned[1], last, second, first, last, first]) {
      log.commit(encodeJsonLogEntry('kindsFragment', log.stamp(), fragment));
      log.commit(encodeJsonLogEntry('digest', log.stamp(), { agreed: null }));
    }
    const entries = log.entries.map(({ data }) => Buffer.from(data).toString('base64'));
    const snapshotIndex = 3;
    const snapshot = String(await buffer(log.replay(snapshotIndex).capture().chunks()));
    return { entries, results: replay(partitionWith().machine, entries), snapshotIndex, snapshot };
  });

it('replays fragments of declarations, as written at feature level 4', async () => {
  const { entries, results } = await readGolden();
  expect(replay(partitionWith().machine, entries)).toEqual(results);
});

it('continues from a snapshot between two fragments', async () => {
  const { entries, results, snapshotIndex: index, snapshot } = await readGolden();
  const partition = partitionWith().machine;
  await partition.restore({ index, term: 1 }, Readable.from(Buffer.from(snapshot)));
  expect(replay(partition, entries.slice(index))).toEqual(results.slice(index));
  expect(partition.kinds.applied.map(({ kind }) => kind)).toEqual(['machine', 'reservation']);
});
