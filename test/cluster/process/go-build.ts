import { execFile, spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { mkdir, mkdtemp, readFile, rm, symlink } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { delimiter, dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { packageRoot } from './metad-node.js';

const DEBIAN_GOPATH = '/usr/share/gocode';

/** Returns the reason why Go programs cannot be built here, or null. */
export const missingGo = (): string | null =>
  spawnSync('go', ['version']).status === 0 &&
  existsSync(join(DEBIAN_GOPATH, 'src/github.com/nats-io/nats.go'))
    ? null
    : 'it needs the Debian packages golang-go and golang-github-nats-io-go-nats-dev';

/**
 * Builds the Go program in `folder`, which may import `metad` and nats.go. The build uses GOPATH
 * mode and Debian's nats.go, so that it needs no network. `.ci/go` works in the same way.
 */
export async function buildGoProgram(folder: string, binary: string): Promise<void> {
  const gopath = await mkdtemp(join(tmpdir(), 'metad-gopath-'));
  try {
    const source = join(packageRoot(), 'libs/go');
    const [, path = ''] =
      /^module (\S+)/.exec(await readFile(join(source, 'go.mod'), 'utf8')) ?? [];
    // The examples of release 0.7 import `metad`, whatever the module's path is now.
    for (const name of new Set([path, 'metad'])) {
      const link = join(gopath, 'src', name);
      await mkdir(dirname(link), { recursive: true });
      await symlink(source, link);
    }
    const GOPATH = gopath + delimiter + DEBIAN_GOPATH;
    await promisify(execFile)('go', ['build', '-buildvcs=false', '-o', binary, '.'], {
      cwd: folder,
      env: { ...process.env, GOPATH, GO111MODULE: 'off', CGO_ENABLED: '0', GOFLAGS: '' },
    });
  } finally {
    await rm(gopath, { recursive: true });
  }
}
