import { cpSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { chmodSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, it } from '@jest/globals';
import { LauncherUnderTest } from '../fixtures/launcher.js';
import { testPort } from '../fixtures/ports.js';
import { Shell } from '../fixtures/cli/console-session.js';
import { expectTyped } from '../fixtures/cli/typed-guide.js';

// The guides are typed, one after the other, as a reader would on a cluster of `npm start`; what
// they say that it prints, it prints.

const repository = fileURLToPath(new URL('../..', import.meta.url));
/** In this order: versions count on from one to the next. */
const GUIDES = [
  'README.md',
  ...['place-tenants', 'own-and-lock', 'discover-services', 'route-and-shard', 'your-own-kind'].map(
    (name) => `docs/guides/${name}.md`,
  ),
];

let folder: string;
let launcher: LauncherUnderTest;
let env: NodeJS.ProcessEnv;
let http: string;

/** `metactl` and `metad` as if they were installed. */
function installed(): string {
  const bin = join(folder, 'bin');
  mkdirSync(bin);
  for (const name of ['metactl', 'metad']) {
    const program = join(repository, `src/cli/bin/${name}.mjs`);
    writeFileSync(join(bin, name), `#!/bin/sh\nexec '${process.execPath}' '${program}' "$@"\n`);
    chmodSync(join(bin, name), 0o755);
  }
  return [bin, process.env['PATH']].join(delimiter);
}

beforeAll(async () => {
  folder = mkdtempSync(join(tmpdir(), 'metad-guides-'));
  chmodSync(folder, 0o711);
  cpSync(join(repository, 'examples/kinds'), join(folder, 'examples/kinds'), { recursive: true });
  const ports = ['--http-port', String(await testPort()), '--nats-port', String(await testPort())];
  launcher = new LauncherUnderTest(['--data', join(folder, 'data'), ...ports], {
    METAD_NODE_PROGRAM: undefined,
    NATS_URL: undefined,
    DATABASE_URL: undefined,
  });
  const [, address = '', nats = ''] = await launcher.says(
    /metad ready {2}http=([^,\s]+)\S* +nats=(\S+)/,
  );
  http = address;
  env = { ...process.env, PATH: installed(), NATS_URL: nats, COLUMNS: '80' };
});

afterAll(async () => {
  await launcher.stop();
  rmSync(folder, { recursive: true, force: true });
});

it.each(GUIDES)('%s: every command prints what is shown', (name) =>
  expectTyped(name, new Shell(folder, env), http),
);
