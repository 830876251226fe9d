// Follows docs/tutorial.md on a cluster that has the kinds and records of the README. The services
// are built against the packed client, and take their other dependencies from the repository.
import { cpSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import type { GuideFolder } from '../../../fixtures/cli/guide-folder.js';
import { expectGuideOutput } from '../../../fixtures/cli/typed-guide.js';
import { eventually } from '../../../fixtures/eventually.js';
import { installTimeoutMs, repository, runIn } from '../../../fixtures/packages.js';
import { testPort } from '../../../fixtures/ports.js';
import { ProcessUnderTest } from '../../../fixtures/process-under-test.js';
import { unpackClient } from './unpack-client.js';

const EXAMPLE = 'examples/cells';
const read = (...path: string[]) => readFileSync(join(...path), 'utf8');

export function tutorialChapter(folder: GuideFolder): void {
  describe('the tutorial', () => {
    const project = join(folder.path, EXAMPLE);
    const services: ProcessUnderTest[] = [];
    const ports: Record<string, string> = {};
    /** The shell functions that earlier sections have defined. Each section gets a new shell. */
    const functions: string[] = [];

    beforeAll(async () => {
      for (const name of ['package.json', 'tsconfig.json', 'sql.mjs', 'src']) {
        cpSync(join(repository, EXAMPLE, name), join(project, name), { recursive: true });
      }
      await unpackClient(project);
    }, installTimeoutMs);

    afterAll(() => Promise.all(services.map((service) => service.stop())));

    async function start(name: string, usualPort: string): Promise<void> {
      const PORT = (ports[usualPort] = String(await testPort()));
      const env = { PORT, NATS_URL: folder.nats };
      const service = new ProcessUnderTest(join(project, `dist/${name}.js`), [], env);
      services.push(service);
      await service.says(/ ready\n/);
    }

    async function follow(section: string): Promise<void> {
      const shell = folder.shell();
      const type = shell.type.bind(shell);
      await type([`cd ${EXAMPLE}`, ...functions].join('\n'));
      // The ports differ, and an overloaded machine may need longer than the usual timeouts.
      shell.type = async (shown) => {
        const command = shown
          .replace(/(?<=:)300[01]/, (port) => ports[port] ?? port)
          .replace('curl ', 'curl --retry 9 --retry-connrefused ');
        if (/^\w+\(\)/.test(command)) functions.push(command);
        return (await type(command)).replace(/\{"statusCode":(429|50[34]),.*?\}/g, '');
      };
      await expectGuideOutput('docs/tutorial.md', shell, folder.http, section);
    }

    /** Waits until all tables have every earlier write, which takes less time than typing a query. */
    async function waitForTables(): Promise<void> {
      const [, DATABASE_URL] = /^DATABASE_URL=['"]?([^'"\n]+)/m.exec(
        read(folder.path, 'data/n1.env'),
      )!;
      const sql = `SELECT min(current_at) > '${new Date().toISOString()}' FROM metad.checkpoint`;
      await eventually('the tables are current', () =>
        runIn(project, process.execPath, ['sql.mjs', sql], { DATABASE_URL }).endsWith('true\n'),
      );
    }

    it("has a client for the README's reader, which prints what is shown", () => {
      const [, code = ''] = /^```js\n(.*?)^```$/ms.exec(read(repository, 'README.md')) ?? [];
      const [, shown] = /console\.log\(.*\); \/\/ (.*)/.exec(code) ?? [];
      writeFileSync(join(project, 'reader.mjs'), code);
      const printed = runIn(project, process.execPath, ['reader.mjs'], { NATS_URL: folder.nats });
      expect(printed).toBe(`${shown}\n`);
    });

    it('generates the types that the example has, and compiles', async () => {
      await follow('Set up');
      const types = 'src/metad-kinds.ts';
      expect(read(project, types)).toBe(read(repository, EXAMPLE, types));
    });

    it('places tenants, and rejects a move to a full or missing cell', async () => {
      await Promise.all([start('back-end', '3000'), start('router', '3001')]);
      await follow('The back end places and moves');
    });

    it('routes to the new cell after a node is killed', async () => {
      // The test starts the router before the placements, so its cache may still lack the last one.
      const url = `http://127.0.0.1:${ports['3001']}/initech`;
      await eventually('the router has the tenant', async () => (await fetch(url)).ok);
      await follow("The router survives a node's death");
    });

    it('reports with SQL, and repairs a table', async () => {
      await waitForTables();
      await follow('The administrator reports and rebuilds');
    });
  });
}
