import { execSync } from 'node:child_process';
import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { TestSetup } from '../../../test/fixtures/cli/setup-folder.js';

let folder: TestSetup;
beforeEach(() => void (folder = new TestSetup()));
afterEach(() => folder.close());

const shell = (command, cwd = folder.root) => execSync(command, { cwd, stdio: 'pipe' });
const ofFolder = ({ warnings }) => warnings.filter((warning) => /git|chmod/.test(warning));
const listWarnings = () => ofFolder(folder.run('update'));

it.each(['-R go+r setup', '644 setup/nodes/n2/metad/field-keys', '640 setup/written.json'])(
  'warns after chmod %s, with a command that ends the warning',
  (change) => {
    expect(ofFolder(folder.init())).toEqual([]);
    shell(`chmod ${change}`);
    const [warning] = listWarnings();
    shell(/chmod -R go= [^,]+/.exec(warning)[0], process.cwd());
    expect(listWarnings()).toEqual([]);
  },
);

it('warns that a commit would have none of the files', () => {
  shell('git init');
  const empty = [expect.stringContaining('a commit is no copy of the set-up')];
  expect(ofFolder(folder.init())).toEqual(empty);
  expect(String(shell('git add --all; git ls-files'))).toBe('');
  expect(listWarnings()).toEqual(empty);
});

it.each(['git add --force setup', ': >setup/.gitignore'])(
  'warns of unencrypted secrets after %s, unless a filter encrypts them',
  (command) => {
    folder.init();
    shell(`git init; ${command}`);
    expect(listWarnings()).toEqual([expect.stringContaining('secrets unencrypted')]);
    folder.write('.gitattributes', 'setup/** filter=git-crypt\n');
    expect(listWarnings()).toEqual([]);
  },
);

it('explains why a clone has no set-up', () => {
  shell('git init setup');
  expect(() => folder.run('update')).toThrow('a clone has no set-up');
});
