/**
 * `metad setup` reads a folder's set-up with the operator's edits, changes it, and writes the files that
 * differ. It writes nothing until every file has been rendered and checked.
 */
import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { UsageError } from '../errors.js';
import { checkSetup, findWarnings } from './checks.js';
import { runCommand, type CommandResult } from './command-result.js';
import { renderDerivedFiles } from './derived-files.js';
import { adoptEdits, type Edit } from './edits.js';
import { DESCRIPTION_PATH, SetupFolder, type Changes, type WrittenRecord } from './folder.js';
import { NextSteps } from './next-steps.js';
import { OPERATIONS } from './operations.js';
import {
  applySettingFlags,
  parseFlags,
  SETTING_FLAGS,
  SETTING_FLAGS_USAGE,
  TEXT_FLAG,
} from './options.js';
import { dropOverriddenSettings } from './own-settings.js';
import { readSetupOfRelease08 } from './release-0.8.js';
import { updateLogins } from './secrets.js';
import { secretFile } from './setup-file.js';
import { descriptionSchema, secretsSchema, type Setup } from './setup.js';

const name = 'metad setup';
const usage = `${name} <operation> [flags]

Changes the folder that metad init wrote, and prints the commands that install
the change. It contacts no server. See docs/operations/maintenance.md.

  update                   apply the flags, and edits of the folder's files
  add-node <name=host>     add a node; the host may have a :port
  remove-node <name>
  add-application <name> --namespace <name> [--client-account <name>]
                           [--all-namespaces], which lets it use all namespaces;
                           --namespace is then its home
  remove-application <name>
  add-bucket <name>        add a login for the readers of a KV bucket
  remove-bucket <name>
  rotate <secret>… [--step <n>]
                           node-key, admin-key, jobs-key, node-secret,
                           database-password, field-key, admin-token,
                           prometheus-token, application:<name>, bucket:<name>
  adopt                    take over a folder of release 0.8, with its secrets

Every operation takes these flags:

  --folder <folder>        by default ./setup, or else the current folder
  --overwrite              replace files whose edits the set-up cannot keep
${SETTING_FLAGS_USAGE}
`;

const FLAGS = {
  ...SETTING_FLAGS,
  folder: TEXT_FLAG,
  overwrite: { type: 'boolean' },
  namespace: TEXT_FLAG,
  'all-namespaces': { type: 'boolean' },
  'client-account': TEXT_FLAG,
  step: TEXT_FLAG,
} as const;

const NEXT_STEPS_PATH = 'next-steps.txt';
const ADOPTED = `Release 0.8 had no limit for the age of a backup, and no strict check of the
broker's certificate. To turn both on, run:
metad setup update --backup-max-age 26h --strict-broker-host on`;

export const runSetup = (args: readonly string[]): CommandResult =>
  runCommand({ name, usage }, args.length === 0 ? ['--help'] : args, () => {
    const request = parseRequest(args);
    const folder = findFolder(request.flags.folder, request.adopts);
    return folder.withLock(() => changeFolder(folder, request));
  });

function parseRequest(args: readonly string[]) {
  const { flags, positionals } = parseFlags(name, args, FLAGS);
  const [word = '', ...names] = positionals;
  const operation = OPERATIONS.get(word);
  if (operation === undefined)
    throw new UsageError(`the operation must be one of ${[...OPERATIONS.keys()].join(', ')}`);
  if (operation.argument === undefined && names.length > 0)
    throw new UsageError(`${word} takes no argument; name the folder with --folder`);
  if (operation.argument !== undefined && names.length === 0)
    throw new UsageError(`${word} needs the name of a ${operation.argument}; see ${name} --help`);
  for (const flag of ['namespace', 'all-namespaces', 'client-account', 'step'] as const) {
    if (flags[flag] !== undefined && !operation.flags?.includes(flag))
      throw new UsageError(`${word} does not take --${flag}`);
  }
  const change = (setup: Setup): void => {
    applySettingFlags(setup, flags);
    operation.run?.(setup, names, flags);
  };
  return { flags, change, adopts: word === 'adopt' };
}

function findFolder(given: string | undefined, adopts: boolean): SetupFolder {
  const folder = new SetupFolder(resolve(given ?? (existsSync('setup') ? 'setup' : '.')));
  if (folder.has(DESCRIPTION_PATH)) return folder;
  if (!folder.has('database.sql') && !folder.has('broker.conf'))
    throw new UsageError(`${folder.path} is not a folder of metad init; name one with --folder`);
  if (adopts) return folder;
  throw new UsageError(
    `${folder.path} has no ${DESCRIPTION_PATH}; if release 0.8 wrote the folder, run ${name} adopt`,
  );
}

function changeFolder(folder: SetupFolder, request: ReturnType<typeof parseRequest>) {
  const last = folder.readRecord();
  const isOfRelease08 = !folder.has(DESCRIPTION_PATH);
  const setup = isOfRelease08 ? readSetupOfRelease08(folder) : folder.readSetup();
  complete(setup);
  const edits = findEdits(folder, setup, last);
  const adopted = adoptEdits(setup, edits, isOfRelease08);
  complete(setup);
  const before = structuredClone(setup);
  request.change(setup);
  complete(setup);
  const dropped = dropOverriddenSettings(before, setup);
  const changes = folder.planChanges(setup, renderDerivedFiles(setup), last);
  const paths = [...changes.changed.map(({ path }) => path), ...changes.removed];
  const lost = edits.filter(({ path }) => paths.includes(path) && !adopted.includes(path));
  // Without a record, an edit cannot be told from what an earlier release wrote, except in the broker's file.
  const edited = lost.filter(({ path }) => last !== null || path === 'broker.conf');
  if (edited.length > 0 && !request.flags.overwrite)
    throw new UsageError(
      `the set-up cannot keep your edits of ${edited.map(({ path }) => path).join(', ')}, so nothing was changed; pass --overwrite to move such files to replaced/, and then repeat the edits`,
    );
  const saved = `replaced/${changes.record.revision}`;
  for (const { path, text } of lost) folder.writeFile(secretFile(`${saved}/${path}`, text));
  folder.write(setup, changes);
  const steps = paths.length > 0 ? new NextSteps(setup, changes, last).format() : '';
  if (steps !== '') folder.writeFile(secretFile(NEXT_STEPS_PATH, `${steps}\n`));
  const paragraphs = [
    last !== null &&
      adopted.length > 0 &&
      `The set-up now has your edits of ${adopted.join(', ')}.`,
    describeChanges(folder, changes),
    lost.length > 0 &&
      `The former files are in ${saved}. Repeat any edits of yours, and delete it.`,
    steps !== '' && `Copy the files to their machines, and do this in order.\n\n${steps}`,
    paths.length > 0 && 'Renew the safe copy of the folder.',
    isOfRelease08 && ADOPTED,
  ];
  return {
    text: paragraphs.filter(Boolean).join('\n\n'),
    warnings: [...dropped, ...findWarnings(setup)],
  };
}

/** Generates the missing logins, and checks that the set-up can be stored and read again. */
function complete(setup: Setup): void {
  updateLogins(setup);
  const { folder: _, secrets, ...description } = setup;
  const [issue] = [
    secretsSchema.safeParse(secrets),
    descriptionSchema.safeParse(description),
  ].flatMap(({ error }) => error?.issues ?? []);
  if (issue !== undefined) throw new UsageError(`${issue.path.join('.')}: ${issue.message}`);
  checkSetup(setup);
}

/** A file that already has its new text is the result of an interrupted run. */
function findEdits(folder: SetupFolder, setup: Setup, last: WrittenRecord | null): Edit[] {
  const current = Object.fromEntries(
    renderDerivedFiles(setup).map(({ path, text }) => [path, text]),
  );
  return Object.entries({ ...current, ...last?.files }).flatMap(([path, derived]) => {
    const text = folder.read(path);
    return text === null || text === derived || text === current[path]
      ? []
      : { path, text, derived };
  });
}

function describeChanges(folder: SetupFolder, { changed, removed }: Changes): string {
  const lines = [
    ...changed.map(({ path }) => `  wrote    ${path}`),
    ...removed.map((path) => `  removed  ${path}`),
  ];
  if (lines.length > 0) return `These files of ${folder.path} have changed:\n${lines.join('\n')}`;
  const steps = folder.has(NEXT_STEPS_PATH)
    ? ` The commands of the last change are in ${NEXT_STEPS_PATH}.`
    : '';
  return `No derived file of ${folder.path} has changed.${steps}`;
}
