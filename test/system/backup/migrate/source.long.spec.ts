import { execFileSync } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import {
  openFirstReleaseSource,
  SourceError,
  type SourceEntry,
} from '@metad/backup/migrate/source/index.js';
import {
  FIRST_RELEASE_DIRECTORIES,
  goldenPath,
} from '../../../compatibility/first-release-directory.js';
import { copyGoldenDirectory } from '../../../compatibility/golden-disk.js';
import {
  copyDirectories,
  firstRelease,
  storeFirstReleaseData,
  type FirstReleaseData,
} from '../../../fixtures/first-release-data.js';
import { describeWith } from '../../../fixtures/needs.js';
import {
  buildRelease,
  buildTimeoutMs,
  missingHistory,
  releases,
} from '../../../fixtures/releases.js';
import { TestCluster } from '../../../fixtures/cluster/test-cluster.js';

const segmentBytes = 64 * 1024 * 1024;
const firstSegment = 'log/000000000001.log';
const secondRelease = releases[1].commit;

/** Replays all partitions to their end. */
async function readAll(...paths: string[]) {
  const source = await openFirstReleaseSource(paths);
  try {
    const entries: SourceEntry[] = [];
    const records = [];
    const remembered = [];
    for (const partition of source.partitions) {
      const { state, entries: stream } = await partition.replay();
      expect(state.index).toBe(partition.snapshotIndex);
      for await (const entry of stream) entries.push(entry);
      expect([state.index, state.term]).toEqual([partition.lastIndex, partition.lastTerm]);
      records.push(...state.records());
      remembered.push(...state.rememberedCommands());
    }
    source.assertUnchanged();
    const nameOf = ({ kind, namespace, key }) => `${kind} ${namespace} ${key}`;
    const contents = {
      records: Object.fromEntries(records.map((record) => [nameOf(record), record])),
      remembered,
    };
    const commands = entries.flatMap((entry) => entry.commands).filter((each) => each.remembered);
    return { source, entries, commands, contents, warnings: source.warnings.join('\n') };
  } finally {
    source.close();
  }
}

async function expectRejection(paths: string[], code: string, message: RegExp) {
  const error = await readAll(...paths).catch((thrown: unknown) => thrown);
  expect(error).toBeInstanceOf(SourceError);
  expect(error).toMatchObject({ code, message: expect.stringMatching(message) });
}

/** Lists every file and folder with its size and the times of its last changes. */
const describeFiles = (directory: string) =>
  ['', ...readdirSync(directory, { recursive: true, encoding: 'utf8' })].map((name) => {
    const { size, mtimeMs, ctimeMs } = statSync(join(directory, name));
    return { name, size, mtimeMs, ctimeMs };
  });

/** Copies a directory with hard links. Change the files of the copy only with `rewrite`. */
function linkedCopy(directory: string): string {
  const folder = mkdtempSync(join(dirname(directory), 'copy-'));
  execFileSync('cp', ['-al', directory, folder]);
  return join(folder, basename(directory));
}

function rewrite(path: string, change: (bytes: Buffer) => Buffer): void {
  const bytes = change(readFileSync(path));
  rmSync(path);
  writeFileSync(path, bytes);
}

function flip(bytes: Buffer, at: number): Buffer {
  bytes[at] ^= 0xff;
  return bytes;
}

const filesOf = (directory: string, folder: string, prefix = '') =>
  readdirSync(join(directory, folder))
    .filter((name) => name.startsWith(prefix) && !name.endsWith('.tmp'))
    .sort()
    .map((name) => join(directory, folder, name));

function copyWithout(directory: string, ...names: string[]): string {
  const copy = linkedCopy(directory);
  for (const name of names) rmSync(join(copy, name), { recursive: true });
  return copy;
}

function copyOfOtherCluster(folder: string): string {
  const copy = join(folder, 'other-cluster');
  copyGoldenDirectory(goldenPath(FIRST_RELEASE_DIRECTORIES[0]), copy);
  return copy;
}

const missing = missingHistory(firstRelease.commit) ?? missingHistory(secondRelease);

describeWith(missing, 'the data directories of the first release', () => {
  let data: FirstReleaseData;
  // The log of n1 lacks the last commands, n2 never stopped, and the archive of n3 has a gap.
  let n1: string, n2: string, n3: string;
  let whole: Awaited<ReturnType<typeof readAll>>;
  let filesBefore;
  let filesAfter;

  beforeAll(async () => {
    await buildRelease(secondRelease);
    data = await storeFirstReleaseData({ outages: true });
    [n1, n2, n3] = data.directories;
    filesBefore = data.directories.map(describeFiles);
    whole = await readAll(n1, n2, n3);
    filesAfter = data.directories.map(describeFiles);
  }, 2 * buildTimeoutMs);
  afterAll(() => data?.close());

  async function expectWholeHistory(...paths: string[]) {
    const read = await readAll(...paths);
    expect(read.commands).toEqual(whole.commands);
    expect(read.contents).toEqual(whole.contents);
    return read;
  }

  it('are not modified', () => {
    expect(filesAfter).toEqual(filesBefore);
  });

  it('describe the cluster', () => {
    const { cluster, partitions, warnings } = whole.source;
    expect(cluster).toMatchObject({ name: data.cluster, featureLevel: 2 });
    expect(cluster.members.map(({ node }) => node)).toEqual(['n1', 'n2', 'n3']);
    expect(partitions).toMatchObject([1, 2].map((partition) => ({ partition, snapshotIndex: 0 })));
    expect(warnings).toEqual([]);
  });

  it('yield every command with the outcome that the client received', () => {
    const byId = new Map(whole.commands.map((each) => [each.request.commandId, each]));
    expect(byId.size).toBe(data.commands.length);
    for (const { namespace, command, request, reply } of data.commands) {
      const { error, version, fence = null, events } = reply;
      const outcome =
        error === undefined
          ? { accepted: true, version, fence, events }
          : { accepted: false, rejection: { code: error.code, message: error.message } };
      expect(byId.get(request.commandId)).toMatchObject({ namespace, command, request, outcome });
    }
    const rememberedIds = whole.contents.remembered.map(({ commandId }) => commandId);
    expect(rememberedIds).toEqual([...byId.keys()]);
  });

  it('yield changes and renewals that add up to the final records', () => {
    const records = {};
    for (const { changes, renewed } of whole.entries) {
      for (const { kind, namespace, key, after } of changes) {
        if (after === null) delete records[`${kind} ${namespace} ${key}`];
        else records[`${kind} ${namespace} ${key}`] = after;
      }
      for (const each of renewed) records[`${each.kind} ${each.namespace} ${each.key}`] = each;
    }
    expect(JSON.parse(JSON.stringify(records))).toEqual(whole.contents.records);
    expect(whole.entries.flatMap(({ renewed }) => renewed).length).toBeGreaterThanOrEqual(6);
    const placed = whole.entries.find(({ reason }) => reason === 'step 0');
    expect(placed).toMatchObject({ actor: 'actor-0', command: 'PlaceTenant' });
  });

  it('use the newest log of a majority', async () => {
    const { source } = await expectWholeHistory(n1, n2);
    expect(source.partitions.map(({ node }) => node)).toEqual(['n2', 'n2']);
  });

  it("use another node's archive", async () => {
    // n2 ran throughout, so its archive and its log together hold every entry.
    const paths = [copyWithout(n3, 'archive'), n2];
    await expectWholeHistory(...paths);
    await expectWholeHistory(...paths.reverse());
  });

  describe('with incomplete archives', () => {
    it('begin at the oldest intact snapshot if the oldest entries are gone', async () => {
      const paths = [n2, n3].map((directory) => copyWithout(directory, 'archive'));
      rewrite(filesOf(paths[0], 'snapshots', 'p1.').at(-1), (bytes) => flip(bytes, 100));
      const { source, contents, warnings } = await readAll(...paths);
      expect(source.partitions.every(({ snapshotIndex }) => snapshotIndex > 0)).toBe(true);
      expect(contents).toEqual(whole.contents);
      expect(warnings).toMatch(/n1 was not given and may contain earlier history/);
    });

    it('are rejected if the snapshots are gone too', async () => {
      const paths = [n2, n3].map((directory) => copyWithout(directory, 'archive', 'snapshots'));
      await expectRejection(paths, 'INCOMPLETE', /partition 1 before \d+ .* intact snapshot/);
    });

    it('are rejected if a file in the middle is missing everywhere', async () => {
      const paths = [linkedCopy(n2), copyWithout(n3, 'archive')];
      rmSync(filesOf(paths[0], 'archive', 'p1.')[1]);
      await expectRejection(paths, 'INCOMPLETE', /has a gap: entries \d+ to \d+ are missing/);
    });

    it('need one intact copy of a damaged file', async () => {
      const damaged = linkedCopy(n2);
      const [file] = filesOf(damaged, 'archive', 'p1.');
      rewrite(file, (bytes) => flip(bytes, 100));
      expect((await expectWholeHistory(damaged, n1)).warnings).toContain(`${file} is damaged`);
      const paths = [damaged, copyWithout(n3, 'archive')];
      await expectRejection(paths, 'DAMAGED', /no directory has an intact copy of entry 1 of/);
    });
  });

  describe('with a damaged log', () => {
    // n3 was stopped when this command was sent, so n1 has certainly stored it.
    const offsetOfCommand = (bytes: Buffer) => bytes.indexOf('early-159');
    const changeSegment = (change: (bytes: Buffer, at: number) => Buffer) => {
      const copy = linkedCopy(n1);
      rewrite(join(copy, firstSegment), (bytes) => change(bytes, offsetOfCommand(bytes)));
      return copy;
    };

    it('accept a torn tail', async () => {
      const torn = changeSegment((bytes, at) => bytes.fill(0, at));
      expect((await expectWholeHistory(torn, n2)).warnings).toMatch(/a torn tail/);
    });

    it('do not count the damaged log towards the majority', async () => {
      const damaged = changeSegment(flip);
      await expectRejection([damaged, n2], 'DAMAGED', /n1 is damaged: a record at .* of n3$/);
      expect((await expectWholeHistory(damaged, n2, n3)).warnings).toMatch(/n1 is damaged/);
    });

    it.each([
      [
        'an acknowledged tail is lost',
        () => changeSegment((bytes, at) => bytes.fill(0, at, segmentBytes)),
        /n1 is damaged/,
      ],
      [
        'a segment was copied in part',
        () => changeSegment((bytes, at) => bytes.subarray(0, at)),
        /is truncated/,
      ],
      ['the only segment is missing', () => copyWithout(n1, firstSegment), /missing or empty/],
      ['the oldest segment is missing', () => copyWithout(n3, firstSegment), /n3 is damaged/],
      [
        'the newest segments are missing',
        () => copyWithout(n3, 'log/000000000002.log', 'log/000000000003.log'),
        /the segments after it are missing/,
      ],
    ])('are rejected if %s', async (_name, damage, message) => {
      await expectRejection([damage(), n2], 'DAMAGED', message);
    });

    it('are rejected if a snapshot is newer than all logs', async () => {
      const copy = linkedCopy(n1);
      writeFileSync(join(copy, 'snapshots/p1.000000000009999.snap'), '');
      await expectRejection([copy, n2], 'INCOMPLETE', /entry 9999 of partition 1 was committed/);
    });
  });

  it.each([
    ['a minority', () => [n2], 'NO_MAJORITY', /Add the data directory of n1 or n3/],
    [
      'another cluster name',
      () => [n2, copyOfOtherCluster(dirname(n2))],
      'DIFFERENT_CLUSTERS',
      /belongs to cluster/,
    ],
    ['one node twice', () => [n2, linkedCopy(n2)], 'DUPLICATE_NODE', /both belong to node n2/],
    ['the parent folder', () => [dirname(n1)], 'NOT_A_DATA_DIRECTORY', /no file metad.stamp/],
    ['a missing path', () => [`${n1}-typo`], 'NOT_A_DATA_DIRECTORY', /is not a directory/],
    ['no identity', () => [copyWithout(n1, 'identity'), n2], 'DAMAGED', /identity is missing/],
    [
      'no stamp',
      () => [copyWithout(n1, 'metad.stamp', 'metad.stamp.copy'), n2],
      'DAMAGED',
      /both copies of metad.stamp/,
    ],
  ])('are rejected with %s', async (_name, paths, code, message) => {
    await expectRejection(paths(), code, message);
  });

  describe('after other nodes were started', () => {
    let cluster: TestCluster;
    beforeAll(async () => void (cluster = await TestCluster.open()));
    afterAll(() => cluster?.close());

    async function launch(commit: string, name: string, members: string[], env = {}) {
      return cluster.launch(name, { members, env, program: (await buildRelease(commit)).node });
    }

    it('are rejected while a node runs, and if a node ran during the read', async () => {
      const [copy] = await copyDirectories([n1], cluster.folder);
      const source = await openFirstReleaseSource([copy, n2]);
      source.close();
      const env = { METAD_CLUSTER: data.cluster };
      const node = await launch(firstRelease.commit, 'n1', ['n1', 'n2', 'n3'], env);
      await node.says(/log recovered/);
      await expectRejection([copy, n2], 'NODE_RUNNING', /in use by process \d+/);
      await cluster.kill('n1');
      expect(() => source.assertUnchanged()).toThrow(/changed while it was being read/);
    });

    it('are rejected with a directory of another cluster of the same name', async () => {
      await launch(firstRelease.commit, 'n3', ['n3'], { METAD_CLUSTER: data.cluster });
      await cluster.ready('n3');
      await cluster.kill('n3');
      const paths = [n2, cluster.disk('n3')];
      await expectRejection(paths, 'DIFFERENT_CLUSTERS', /another cluster of the same name/);
    });

    it('are rejected if a later release wrote them', async () => {
      await cluster.launch('later', { members: ['later'] }).ready();
      await cluster.kill('later');
      const later = cluster.disk('later');
      await expectRejection([later], 'LATER_FORMAT', /needs no migration/);
      await expectRejection([n1, n2, later], 'LATER_FORMAT', /needs no migration/);
    });

    it('are read whole although release 3d220426 tried to start on them', async () => {
      const [copy] = await copyDirectories([n2], cluster.folder);
      const env = { METAD_CLUSTER: data.cluster };
      await (await launch(secondRelease, 'n2', ['n1', 'n2', 'n3'], env)).says(/log recovered/);
      await cluster.kill('n2');
      expect((await expectWholeHistory(n1, copy)).warnings).toMatch(/a later release was started/);
    });
  });
});
