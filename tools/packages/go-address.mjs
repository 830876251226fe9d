/**
 * Sets the path of the Go module in its go.mod, in every import and in the manual. The argument is the
 * public address of the repository in the working directory.
 *
 *     npm run packages:go-address -- example.org/team/metad
 */
import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';

const [address = '', ...others] = process.argv.slice(2);
if (others.length > 0 || !/^[a-z\d-]+(\.[a-z\d-]+)+(\/\w[\w.-]*)*$/.test(address)) {
  console.error("give the repository's address without a scheme, such as example.org/team/metad");
  process.exit(2);
}
const path = `${address}/libs/go`;
const former = /^module (\S+)$/m
  .exec(readFileSync('libs/go/go.mod', 'utf8'))[1]
  .replaceAll('.', '\\.');

const IMPORT = new RegExp(`^((?:\\t".+"\\n)*)\\t"${former}"\\n((?:\\t".+"\\n)*)`, 'gm');
const DIRECTIVE = new RegExp(`(?<=^module |^replace |^\\t)${former}(?= |$)`, 'gm');
const COMMAND = new RegExp(`(?<=go get |go doc -all )${former}(?=\\s)`, 'g');
const LOCAL_INSTALLATION = /^Its path is `metad`, which no proxy serves[^]*?go get \.$/m;

/** gofmt requires the imports of a group to be sorted. */
const sortImports = (_, before, after) =>
  `${before}\t"${path}"\n${after}`.split(/^/m).sort().join('');

const files = execFileSync('git', ['ls-files', '*.go', '*/go.mod', '*.md'], { encoding: 'utf8' });
for (const file of files.trim().split('\n')) {
  const text = readFileSync(file, 'utf8');
  const changed = file.endsWith('go.mod')
    ? text.replace(DIRECTIVE, path)
    : text
        .replace(IMPORT, sortImports)
        .replace(COMMAND, path)
        .replace(LOCAL_INSTALLATION, `\n    go get ${path}`);
  if (changed === text) continue;
  writeFileSync(file, changed);
  console.log(`changed ${file}`);
}
