// Runs the unchanged examples, guides, broker roles and alerts of the newest release against the current
// build. The release's own suites run them, in a copy of this checkout that has the release's files.
import { spawnSync } from 'node:child_process';
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, relative } from 'node:path';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import {
  describeWith,
  missingNatsServer,
  missingPostgres,
  missingProgram,
} from '../../fixtures/needs.js';
import {
  buildRelease,
  buildTimeoutMs,
  currentBuild,
  missingHistory,
  newestRelease,
} from '../../fixtures/releases.js';
import { runJest } from '../../run/jest.js';

/** The release's suites that use these files, each with a pattern for the names of the tests that do so. */
const SUITES = {
  'test/system/docs/guides.long.spec.ts': '.',
  'test/system/docs/operations-guides.long.spec.ts': '.',
  'test/system/client/read-model/guide.long.spec.ts': '.',
  'test/system/cli/declarative.spec.ts': 'what the guide shows',
  'test/system/projection/sql.long.spec.ts': 'docs/guides/sql.md',
  'test/system/cli/undo.spec.ts': 'docs/operations/undo.md',
  'test/system/go/guide.long.spec.ts': '.',
  'test/system/bucket/operations.long.spec.ts': 'deploy/nats/metad.conf',
  'test/system/deploy/permissions.long.spec.ts': '.',
  'test/system/transport/one-kind.long.spec.ts': '.',
  // The flat form and `get --reveal` without its private inboxes each have an upgrade step.
  'test/system/secrets/access.long.spec.ts':
    '^(?!.*(flat form|with a warning if its user is denied))',
  'test/system/transport/account-import.spec.ts': '.',
  'test/system/telemetry/observability.long.spec.ts': 'name only metrics and labels',
};

/** These suites run once more with a round trip of 100 ms. They get their brokers from the fixtures. */
const DISTANT_SUITES = [
  ...['control-plane', 'go-router', 'managed-databases', 'read-models', 'shard-workers'].map(
    (example) => `examples/${example}/${example}.spec.ts`,
  ),
  'test/system/docs/guides.long.spec.ts',
  'test/system/go/guide.long.spec.ts',
];

const RELEASED_PATHS = [
  ...['README.md', 'docs', 'examples', 'deploy'],
  // The relative imports of the compiled examples lead to the links, and so to the current libraries.
  'dist/examples',
  // These fixtures depend on the text of the broker's configuration.
  'test/fixtures/secured',
  // One of them generates the broker's roles with this.
  'src/cli/setup',
  'test/system',
];
/** Jest compiles only the sources below its root, so links would not do for these. */
const COPIED_PATHS = [
  ...['src', 'libs', 'migrations', 'tools', 'test', 'benchmark'],
  ...['package.json', 'package-lock.json', 'tsconfig.json', 'jest.config.mjs'],
];
/** Through these links, the suites start and pack the current build instead of building the copy. */
const listLinkedPaths = () => [
  ...['node_modules', 'tools/packages'],
  ...readdirSync(join(currentBuild.root, 'dist')).map((name) => `dist/${name}`),
];

const suiteTimeoutMs = 1_200_000;

const { name, commit } = newestRelease;

function git(...args: string[]): string[] {
  const options = { cwd: currentBuild.root, encoding: 'utf8' } as const;
  return (spawnSync('git', args, options).stdout ?? '').split('\n');
}

const exampleSuites = (): string[] =>
  git('ls-tree', '-r', '--name-only', commit, 'examples').filter((path) =>
    path.endsWith('.spec.ts'),
  );

/** The release's suites also import internal modules, so each moved module gets a forwarder at its old path. */
function forwardMovedModules(root: string): void {
  const flags = ['--find-renames=30%', '-l0', '--diff-filter=R', '--name-status'];
  for (const line of git('diff', ...flags, commit, '--', 'src', 'libs', 'test/fixtures')) {
    const [, from = '', to] = line.split('\t');
    const file = join(root, from);
    if (!from.endsWith('.ts') || existsSync(file)) continue;
    mkdirSync(dirname(file), { recursive: true });
    const target = relative(dirname(from), to).replace(/\.ts$/, '.js');
    writeFileSync(file, `export * from './${target}';\n`);
  }
}

function editSuites(root: string, edit: (text: string) => string): void {
  for (const path of [...exampleSuites(), ...Object.keys(SUITES)]) {
    writeFileSync(join(root, path), edit(readFileSync(join(root, path), 'utf8')));
  }
}

/** Some of the release's suites use internal paths, which its manual does not show. */
const replaceInternalPaths = (suite: string): string =>
  suite
    .replaceAll('dist/src/cli/metactl/main.js', 'src/cli/bin/metactl.mjs')
    .replaceAll('@metad/kinds/custom', '@metad/kinds/typescript');

/** On a busy machine, a suite's first request can come before its application listens. */
const retryRefusedConnections = (suite: string): string =>
  suite.replaceAll('curl --retry 9 ', '$&--retry-connrefused ');

/** Follows the upgrade note that a script needs `--yes` to make the retention policy stricter. */
const confirmRetention = (suite: string): string =>
  suite
    .replace("metactl('retention set --keep 30d'", "metactl('retention set --keep 30d --yes'")
    .replace(
      'const COMPLETIONS = {',
      `$&
    'retention set --keep 30d': '--yes',
    'retention set --keep 30d --max-entries 5000000': '--yes',`,
    );

/** The rule that each of metad's own messages in the release's manual reports. */
const RULES_BY_MESSAGE = {
  'would lower it by': 'capacity',
  'must name an existing': 'reference-exists',
  'has the same domain': 'unique',
  'has been dropped': 'dropped-field',
};
const CHECKS_BY_MESSAGE = {
  'the tenant is there already': 'elsewhere',
  'minReplicas must not exceed maxReplicas': 'replica-range',
};

/** Follows the upgrade note that `MetadExceptionFilter` replies with the rule's name instead of metad's message. */
function expectNamesOfRules(root: string): void {
  editSuites(root, (suite) => suite.replace('toThrow(/project main/)', "toThrow('parent-exists')"));
  const reply = /\{"statusCode":422,"code":"RULE_VIOLATED"(?:,"message":"(.*)")?\}/g;
  const withNames = (_reply: string, message = 'would lower it by'): string => {
    const check = CHECKS_BY_MESSAGE[message];
    const [, rule] =
      Object.entries(RULES_BY_MESSAGE).find(([text]) => message.includes(text)) ?? [];
    const names = check === undefined ? { rule } : { rule: 'check', check, message };
    return JSON.stringify({ statusCode: 422, code: 'RULE_VIOLATED', ...names });
  };
  const paths = git('ls-tree', '-r', '--name-only', commit, 'docs', 'examples');
  for (const path of paths.filter((one) => one.endsWith('.md'))) {
    const text = readFileSync(join(root, path), 'utf8')
      .replace(reply, withNames)
      .replace(
        "code: 'RULE_VIOLATED' });\n  await http",
        "code: 'RULE_VIOLATED', rule: 'capacity' });\n  await http",
      );
    writeFileSync(join(root, path), text);
  }
}

const missing =
  missingHistory(commit) ?? missingNatsServer() ?? missingProgram('minio') ?? missingPostgres();

describeWith(missing, `the examples and guides of release ${name}`, () => {
  let root: string;

  beforeAll(async () => {
    root = realpathSync(mkdtempSync(join(tmpdir(), 'metad-released-manual-')));
    const release = await buildRelease(commit);
    const copy = (from: string, path: string) =>
      cpSync(join(from, path), join(root, path), { recursive: true });
    for (const path of COPIED_PATHS) copy(currentBuild.root, path);
    for (const path of RELEASED_PATHS) copy(release.root, path);
    forwardMovedModules(root);
    for (const edit of [replaceInternalPaths, retryRefusedConnections, confirmRetention])
      editSuites(root, edit);
    expectNamesOfRules(root);
    for (const path of listLinkedPaths().filter((one) => !RELEASED_PATHS.includes(one))) {
      rmSync(join(root, path), { recursive: true, force: true });
      symlinkSync(join(currentBuild.root, path), join(root, path));
    }
  }, buildTimeoutMs);

  afterAll(() => rmSync(root, { recursive: true, force: true }));

  it.each([
    ...exampleSuites().map((path) => [path, 0, '.']),
    ...Object.entries(SUITES).map(([path, names]) => [path, 0, names]),
    ...DISTANT_SUITES.map((path) => [path, 100, '.']),
  ])(
    'pass %s with a round trip of %d ms',
    async (path, roundTripMs, names) => {
      const { suites, error } = await runJest({
        program: join(currentBuild.root, 'node_modules/jest/bin/jest.js'),
        args: [
          ...['--runInBand', '--reporters=summary', `--cacheDirectory=${join(root, 'cache')}`],
          ...[`--testNamePattern=${names}`, '--runTestsByPath', path],
        ],
        cwd: root,
        // With UPDATE_GUIDES, the suites would accept any output.
        env: { UPDATE_GUIDES: '0', TEST_ROUND_TRIP_MS: String(roundTripMs) },
        folder: mkdtempSync(join(root, 'results-')),
      });
      expect(error).toBeNull();
      expect(suites.map(({ message }) => message)).toEqual(['']);
      // A test that the release's suite skips, for example without Go, also counts as a failure.
      const statuses = suites
        .flatMap(({ assertionResults }) => assertionResults)
        .filter(({ fullName }) => new RegExp(names).test(fullName))
        .map(({ status }) => status);
      expect([...new Set(statuses)]).toEqual(['passed']);
    },
    suiteTimeoutMs,
  );
});
