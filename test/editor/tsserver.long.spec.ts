import { spawn } from 'node:child_process';
import { EventEmitter, once } from 'node:events';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { afterAll, expect, it } from '@jest/globals';

const root = join(import.meta.dirname, '../..');
const program = join(root, 'node_modules/typescript/lib/tsserver.js');
const server = spawn(process.execPath, [program, '--disableAutomaticTypingAcquisition']);
afterAll(() => void server.kill());

const responses = new EventEmitter();
const configErrors = [];
createInterface({ input: server.stdout }).on('line', (line) => {
  if (!line.startsWith('{')) return;
  const message = JSON.parse(line);
  if (message.type === 'response') responses.emit(String(message.request_seq), message);
  if (message.event === 'configFileDiag') configErrors.push(...message.body.diagnostics);
});

let requestCount = 0;
async function request(command, args) {
  const seq = (requestCount += 1);
  server.stdin.write(`${JSON.stringify({ seq, type: 'request', command, arguments: args })}\n`);
  const [{ success, message, body }] = await once(responses, String(seq));
  if (!success) throw new Error(message);
  return body;
}

/** Opens a file with unsaved lines at its top, and returns the errors that an editor would show. */
async function open(path, addedLines = '') {
  const file = join(root, path);
  const fileContent = addedLines + readFileSync(file, 'utf8');
  await request('updateOpen', { openFiles: [{ file, fileContent, projectRootPath: root }] });
  const errors = [
    ...(await request('syntacticDiagnosticsSync', { file })),
    ...(await request('semanticDiagnosticsSync', { file })),
    ...configErrors.splice(0),
  ];
  return errors.map(({ text }) => text);
}

const UNTYPED = 'export const identity = (value) => value;\n';

it.each([
  'src/main.ts',
  'src/dashboard/page/dialogs/access-dialog.tsx',
  'libs/raft/src/core/message.ts',
  'benchmark/main.ts',
  'test/types/client.ts',
  'examples/cells/src/tenants.controller.ts',
  'examples/own-kinds/src/pool.ts',
])('shows no error in the source %s until an annotation is missing', async (path) => {
  expect(await open(path)).toEqual([]);
  expect(await open(path, UNTYPED)).toEqual(["Parameter 'value' implicitly has an 'any' type."]);
});

it.each([
  'src/http/http.spec.ts',
  'src/dashboard/page/data/stuck-records.spec.ts',
  'libs/raft/src/core/create-replica.spec.ts',
  'benchmark/load/wake.spec.ts',
  'test/fixtures/eventually.ts',
  'test/system/dashboard/one-line.long.spec.ts',
  'examples/control-plane/control-plane.long.spec.ts',
  'examples/control-plane/src/scheduler.spec.ts',
])('needs no annotations in the test %s, and finds a definition through an alias', async (path) => {
  const probe = "import { seededRandom as probe } from '@metad/foundation';\nprobe;\n";
  expect(await open(path, probe + UNTYPED)).toEqual([]);
  const [definition] = await request('definition', { file: join(root, path), line: 2, offset: 1 });
  expect(definition.file).toContain(join(root, 'libs/foundation/src/'));
});
