import { execFileSync, spawnSync } from 'node:child_process';
import { cpSync, mkdtempSync, readFileSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { missingGo } from '../../cluster/process/go-build.js';
import { describeWith } from '../../fixtures/needs.js';

const repository = join(import.meta.dirname, '../../..');
const program = join(repository, 'tools/packages/go-address.mjs');
const GUIDE = 'docs/guides/go.md';

let copy: string;
const run = (command, args, cwd = copy) =>
  execFileSync(command, args, { cwd, encoding: 'utf8', stdio: 'pipe' });
const read = (file) => readFileSync(join(copy, file), 'utf8');

describeWith(missingGo(), 'npm run packages:go-address', () => {
  beforeAll(() => {
    copy = mkdtempSync(join(tmpdir(), 'metad-go-address-'));
    const paths = [
      '*.go',
      '*/go.mod',
      '.ci/go',
      GUIDE,
      'tools/packages',
      'libs/client/package.json',
    ];
    paths.push('package.json', 'CHANGELOG.md', 'deploy/helm/metad/Chart.yaml');
    for (const file of run('git', ['ls-files', ...paths], repository)
      .trim()
      .split('\n'))
      cpSync(join(repository, file), join(copy, file));
    symlinkSync(join(repository, 'node_modules'), join(copy, 'node_modules'));
    run('git', ['init']);
    run('git', ['add', '.']);
  });

  afterAll(() => rmSync(copy, { recursive: true, force: true }));

  it.each(['', 'metad', 'https://example.org/metad', 'example.org/../a'])(
    'rejects %p',
    (address) => {
      expect(spawnSync(process.execPath, [program, address], { cwd: copy }).status).toBe(2);
    },
  );

  it('leaves code that builds, a guide that installs the module, and a release that tags it', () => {
    for (const address of ['www.example.org/old', 'example.org/metad'])
      run(process.execPath, [program, address]);
    const path = 'example.org/metad/libs/go';
    expect(run(join(copy, '.ci/go'), ['-run=LookupNames'])).toContain(`ok  \t${path}`);
    expect(read('examples/go-router/go.mod')).toContain(
      `\t${path} v0.0.0\n)\n\nreplace ${path} =>`,
    );
    expect(read(GUIDE)).toContain(`\n\n    go get ${path}\n    go doc -all ${path} `);
    expect(read(GUIDE)).toContain(`\t"${path}"\n`);
    expect(run(process.execPath, ['tools/packages/publish.mjs'])).toContain(
      'git push origin libs/go/v',
    );
  });
});
