import { execFile, spawnSync } from 'node:child_process';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { ProcessUnderTest } from '../../fixtures/process-under-test.js';

const GOPATH = '/usr/share/gocode';

export const GUIDE = readFileSync(
  join(import.meta.dirname, '../../../docs/guides/kv-bucket.md'),
  'utf8',
);

export const missingGo = (): string | null =>
  spawnSync('go', ['version']).status === 0 &&
  existsSync(`${GOPATH}/src/github.com/nats-io/nats.go`)
    ? null
    : 'it needs the Debian packages golang-go and golang-github-nats-io-go-nats-dev';

/** Returns the guide's code block in a language. */
export const codeOf = (language: string): string =>
  new RegExp(`^\`\`\`${language}\\n([^]*?)^\`\`\``, 'm').exec(GUIDE)[1];

/** Builds a Go program without a network. Returns its path, and what gofmt would change. */
export async function buildGoReader(folder: string, source = codeOf('go')) {
  writeFileSync(join(folder, 'reader.go'), source);
  const env = { ...process.env, GOPATH, GO111MODULE: 'off', CGO_ENABLED: '0' };
  const run = (program: string, ...args: string[]) =>
    promisify(execFile)(program, args, { cwd: folder, env });
  await run('go', 'build', '-o', 'reader', 'reader.go');
  return {
    program: join(folder, 'reader'),
    unformatted: (await run('gofmt', '-l', 'reader.go')).stdout,
  };
}

/** A running reader from the guide. Its copy is derived from the changes that it prints. */
export class GuideReader extends ProcessUnderTest {
  static go(program: string, url: string): GuideReader {
    return new GuideReader('', [], { NATS_URL: url }, program);
  }

  static javaScript(url: string): GuideReader {
    return new GuideReader('--input-type=module', ['-e', codeOf('js')], { NATS_URL: url });
  }

  get cells(): Record<string, string> {
    const cells = {};
    for (const [, key, cell] of this.text.matchAll(/(\S+) is (?:in (\S+)|gone)\n/g)) {
      if (cell === undefined) delete cells[key];
      else cells[key] = cell;
    }
    return cells;
  }

  get isCurrent(): boolean {
    return [...this.text.matchAll(/current: (\w+)\n/g)].at(-1)?.[1] === 'true';
  }
}
