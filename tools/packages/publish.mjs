/**
 * Publishes the output of `npm run packages` step by step. Without --really, it only prints the
 * steps and any problems that block them.
 *
 *     npm run packages:publish -- --images registry.example.org/metad [--really] [--from <step>]
 */
import { execFileSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { about, releaseNotes, repository } from './package.mjs';

const { values } = parseArgs({
  options: {
    images: { type: 'string', default: '<images>' },
    really: { type: 'boolean', default: false },
    from: { type: 'string', default: '1' },
  },
});
const { version } = about;
const tag = `v${version}`;
const image = `${values.images}/metad:${version}`;
const made = (name) => `dist/packages/${name}-${version}.tgz`;
const read = (file) => readFileSync(join(repository, file), 'utf8');

const STEPS = [
  ...['metad-server', 'metad-client', 'metactl'].map((name) => [
    'npm',
    'publish',
    made(name),
    '--access',
    'public',
  ]),
  ['docker', 'build', '--tag', image, '.'],
  ['docker', 'push', image],
  ['helm', 'push', made('metad'), `oci://${values.images}/charts`],
  ['git', 'tag', '--annotate', tag, '--cleanup', 'verbatim', '--file', 'dist/packages/NOTES.md'],
  ['git', 'push', 'origin', tag],
];
// Go finds the versions of a module in a folder by tags that begin with that folder.
if (!/^module metad$/m.test(read('libs/go/go.mod')))
  STEPS.push(
    ['git', 'tag', `libs/go/${tag}`, `${tag}^{}`],
    ['git', 'push', 'origin', `libs/go/${tag}`],
  );

const git = (...args) => execFileSync('git', args, { cwd: repository, encoding: 'utf8' }).trim();

function obstacles() {
  const missing = ['metad-server', 'metad-client', 'metactl', 'metad']
    .map(made)
    .filter((file) => !existsSync(join(repository, file)));
  const versions = {
    'libs/client/package.json': JSON.parse(read('libs/client/package.json')).version,
    'deploy/helm/metad/Chart.yaml': /^version: (\S+)$/m.exec(
      read('deploy/helm/metad/Chart.yaml'),
    )?.[1],
  };
  const others = Object.entries(versions).filter(([, each]) => each !== version);
  return [
    ...missing.map((file) => `${file} is missing: run npm run packages`),
    ...others.map(([file, each]) => `${file} has version ${each}, package.json ${version}`),
    ...(releaseNotes().isDated
      ? []
      : [
          `CHANGELOG.md has no release date for ${version}: use a heading such as ## ${version} (2027-01-31)`,
        ]),
    ...(git('status', '--porcelain') === ''
      ? []
      : ['the git working tree has uncommitted changes']),
    ...(git('tag', '--list', tag) === '' ||
    !left.some((step) => step[1] === 'tag' && step.includes(tag))
      ? []
      : [`the tag ${tag} exists`]),
    ...(values.images === '<images>'
      ? ['--images must name the registry for the container image and the Helm chart']
      : []),
  ];
}

const first = Number(values.from);
if (STEPS[first - 1] === undefined)
  throw new Error(`--from must be a step from 1 to ${STEPS.length}`);
const left = STEPS.slice(first - 1);
const found = obstacles();
for (const each of found) console.error(`cannot publish: ${each}`);
if (!values.really) console.log('with --really, these steps would run:');
else if (found.length > 0) process.exit(1);
for (const [at, [program, ...args]] of left.entries()) {
  console.log(`${first + at}. ${[program, ...args].join(' ')}`);
  if (!values.really) continue;
  try {
    execFileSync(program, args, { cwd: repository, stdio: 'inherit' });
  } catch {
    console.error(
      `publishing stopped; completed steps are not undone. To resume: --really --from ${first + at}`,
    );
    process.exit(1);
  }
}
