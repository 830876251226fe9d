// A file stands for the journal, which a program recognizes by its device and inode alone.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, fstatSync, mkdtempSync, openSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { openTestBroker } from '../../fixtures/broker/test-broker.js';
import { eventually } from '../../fixtures/eventually.js';
import { currentBuild } from '../../fixtures/releases.js';

let folder, broker;
beforeAll(async () => {
  folder = mkdtempSync(join(tmpdir(), 'metad-journal-'));
  broker = await openTestBroker();
});
afterAll(async () => {
  await broker.close();
  rmSync(folder, { recursive: true });
});

describe.each([
  ['the journal', true],
  ['another file than JOURNAL_STREAM names', false],
])('output to %s', (_title, isJournal) => {
  const prefix = (priority: number) => (isJournal ? `<${priority}>` : '');

  /** Returns the lines of a program, which is stopped once it has printed `until`. */
  async function run(args: string[], variables: object, until?: string): Promise<string[]> {
    const file = join(folder, 'output');
    const fd = openSync(file, 'w');
    const { dev, ino } = fstatSync(fd, { bigint: true });
    const env = {
      JOURNAL_STREAM: `${dev}:${isJournal ? ino : ino + 1n}`,
      NATS_URL: broker.url,
      METAD_SUBJECT_PREFIX: broker.prefix,
      ...variables,
    };
    const child = spawn(process.execPath, args, { env, stdio: ['ignore', fd, fd] });
    closeSync(fd);
    const closed = once(child, 'close');
    const read = () => readFileSync(file, 'utf8');
    if (until !== undefined) {
      const isDone = () => read().includes(until) || child.exitCode !== null;
      await eventually(until, isDone).finally(() => child.kill());
    }
    await closed;
    return read().trimEnd().split('\n');
  }

  it("has a node's lines as JSON", async () => {
    const variables = {
      METAD_NODE: 'n1',
      METAD_DATA_DIR: join(folder, 'n1'),
      METAD_HTTP_PORT: '0',
      METAD_LOG_LEVEL: 'debug',
      METAD_UNKNOWN_VARIABLE: 'causes a warning',
    };
    const lines = await run([currentBuild.node], variables, '"msg":"ready"');
    const priorities = { debug: 7, info: 6, warn: 4, error: 3 };
    const levels = lines.map((line) => {
      const start = line.indexOf('{');
      const { level } = JSON.parse(line.slice(start));
      expect(line.slice(0, start)).toBe(prefix(priorities[level]));
      return level;
    });
    expect(levels).toEqual(expect.arrayContaining(['info', 'warn']));
  });

  it("has the errors in a node's settings", async () => {
    expect(await run([currentBuild.node], {})).toEqual([
      `${prefix(2)}{"level":"fatal","msg":"configuration error","variable":"METAD_NODE","reason":"is required"}`,
    ]);
  });

  it('has the warnings and errors of a job', async () => {
    const args = 'check digest --retries 1 --retry-pause 1'.split(' ');
    expect(await run([currentBuild.metactl, ...args], {})).toEqual([
      expect.stringMatching(`^${prefix(4)}warning: `),
      expect.stringMatching(`^${prefix(3)}metactl: `),
    ]);
  });
});
