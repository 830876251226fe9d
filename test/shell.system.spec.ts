// Checks the shell scripts of the repository, and those that metad and the chart generate, with ShellCheck.
import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { parseAllDocuments } from 'yaml';
import { TestSetup } from './fixtures/cli/setup-folder.js';
import { describeWith, missingProgram } from './fixtures/needs.js';

const root = join(import.meta.dirname, '..');
const read = (path) => readFileSync(join(root, path), 'utf8');
const run = (program, ...args) =>
  execFileSync(program, args, { cwd: root, encoding: 'utf8', stdio: 'pipe' });
const listFiles = (...patterns) =>
  run('git', 'ls-files', '-z', '--cached', '--others', '--exclude-standard', ...patterns)
    .split('\0')
    .filter((path) => path !== '' && existsSync(join(root, path)));

/** Returns the commands of the form `[sh, -c, script]` in YAML documents. */
function scriptsOfContainers(text: string): string[] {
  const scripts = [];
  const reviver = (_, value) => {
    if (Array.isArray(value) && /(^|\/)sh$/.test(value[0]) && value[1] === '-c')
      scripts.push(value[2]);
    return value;
  };
  for (const document of parseAllDocuments(text)) document.toJS({ reviver });
  return scripts;
}

describeWith(missingProgram('shellcheck') ?? missingProgram('helm'), 'ShellCheck', () => {
  let folder: TestSetup;
  beforeEach(() => void (folder = new TestSetup()));
  afterEach(() => folder.close());

  function expectNoFindings(paths: string[], ...flags: string[]) {
    expect(paths).not.toEqual([]);
    const args = ['--norc', ...flags, ...paths];
    const { status, stdout, stderr } = spawnSync('shellcheck', args, { cwd: root });
    expect(`${stdout}${stderr}`).toBe('');
    expect(status).toBe(0);
  }

  function expectNoFindingsInText(scripts: string[], shell = 'sh') {
    const paths = scripts.map((script, at) => {
      folder.write(`script-${at}`, script);
      return join(folder.root, `script-${at}`);
    });
    expectNoFindings(paths, `--shell=${shell}`);
  }

  it('accepts every script file', () => {
    const scripts = listFiles().filter(
      (path) =>
        path.endsWith('.sh') || (!/[^/]\.\w+$/.test(path) && /^#!.*\b(ba)?sh\b/.test(read(path))),
    );
    expect(scripts).toEqual(expect.arrayContaining(['.ci/run', 'libs/setup/src/install.sh']));
    expectNoFindings(scripts);
  });

  it('accepts the scripts of a set-up, also with a path that needs quoting', () => {
    folder.init({ root: null, nodes: 'n1=a.example.org', backup: '/mnt/our backups' });
    const scripts = Object.keys(folder.readAll()).filter((path) => path.endsWith('.sh'));
    expect(scripts).toEqual(['install-broker.sh', 'nodes/n1/install.sh']);
    expectNoFindings(scripts.map((path) => join(folder.root, 'setup', path)));
  });

  it('accepts the commands of the systemd units', () => {
    const units = listFiles('deploy/systemd/*.service').map(read).join('').replaceAll('\\\n', ' ');
    const scripts = units.match(/(?<=^Exec\w+=-?\/bin\/sh -c ').*(?='$)/gm);
    expect(scripts).toHaveLength(units.match(/\bsh -/g).length);
    // systemd turns `$$` into `$`.
    expectNoFindingsInText(scripts.map((script) => script.replaceAll('$$', '$')));
  });

  it('accepts the commands of the manifests', () => {
    const manifests = listFiles('deploy/kubernetes/*.yaml', 'docker-compose.yml').map(read);
    expectNoFindingsInText(manifests.flatMap(scriptsOfContainers));
  });

  it('accepts the commands of the chart', () => {
    const values = [
      'backup.enabled=true',
      'backup.keep=7d',
      'verification.enabled=true',
      'verification.fullSchedule=0 4 * * 0',
    ];
    const manifests = run('helm', 'template', 'east', 'deploy/helm/metad', `--set=${values}`);
    const scripts = scriptsOfContainers(manifests);
    for (const command of ['test -w', '--keep 7', 'verify --current', 'verify --all'])
      expect(scripts).toContainEqual(expect.stringContaining(command));
    expectNoFindingsInText(scripts);
  });

  it('accepts the commands of the Dockerfile and of package.json', () => {
    expectNoFindingsInText([
      ...read('Dockerfile').match(/(?<=^RUN )(.*\\\n)*.*/gm),
      ...Object.values<string>(JSON.parse(read('package.json')).scripts),
    ]);
  });

  it('accepts the completion script of metactl', () => {
    const script = run(process.execPath, 'src/cli/bin/metactl.mjs', 'completion', 'bash');
    expectNoFindingsInText([script], 'bash');
  });
});
