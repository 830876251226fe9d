import type { Command } from 'commander';
import { EXIT_CODES } from '../../src/cli/errors.js';
import { loadAllSubcommands, createMetactlProgram } from '../../src/cli/metactl/program.js';
import { code, table } from './markdown.js';

const EXIT_MEANINGS: Readonly<Record<keyof typeof EXIT_CODES, string>> = {
  done: 'done',
  usage: 'the command line cannot be meant; the message says what to write instead',
  cannotConnect: 'no broker, or no node behind it',
  notAllowed: 'the broker or the service refuses this user',
  rejected: 'refused: a rule, a conflict, a deadline; definite',
  serverFault: 'the service could not do it now',
  outcomeUnknown: 'the command may have taken effect: repeat it with the same `--command-id`',
  degraded: 'a check found something wrong',
};

/** What metactl reads of its environment; a context of the nats command line has the same. */
const ENVIRONMENT = [
  [code('NATS_URL'), 'the broker; several URLs with commas. Without it the context in use counts'],
  [code('NATS_URL_FILE'), 'path of a file with that, in its place'],
  [code('NATS_CREDS') + ' · ' + code('NATS_NKEY'), 'path of a credentials or an NKey seed file'],
  [
    ['NATS_TLS_CA', 'NATS_TLS_CERT', 'NATS_TLS_KEY'].map(code).join(' · '),
    'paths of the authority, and of a certificate with its key',
  ],
  [
    code('NATS_INBOX_PREFIX'),
    'where answers go; by default `_INBOX.{namespace}`, which is `_INBOX._all` for ' +
      'administration (docs/guides/secure.md); it begins with `_INBOX`, or is the ' +
      "nodes' `METAD_INBOX_PREFIX`",
  ],
  [
    code('METAD_NAMESPACE'),
    'the namespace where `-n` does not say; a field `namespace` of a context does the same',
  ],
  [
    code('METAD_USER'),
    "this user's name where the broker proves it: commands then carry it (docs/guides/secure.md)",
  ],
  [
    code('METAD_BACKUP'),
    'where backups are, if nothing else is said: a path, or `s3://bucket/prefix`',
  ],
  [
    code('METAD_BACKUP_SECRET') + ' · ' + code('METAD_BACKUP_STAGING'),
    'what seals them; where those for S3 are put together (docs/guides/backup.md)',
  ],
  [code('METAD_SUBJECT_PREFIX'), 'as the nodes have it, `metad.v1` by default'],
];

function leaves(command: Command, path: string): [path: string, command: Command][] {
  return command.commands.flatMap((each) => {
    const here = `${path} ${each.name()}`;
    return each.commands.length > 0 ? leaves(each, here) : [[here, each]];
  });
}

const argumentsOf = (command: Command): string =>
  command.registeredArguments
    .map((each) => {
      const name = `${each.name()}${each.variadic ? '...' : ''}`;
      return each.required ? ` <${name}>` : ` [${name}]`;
    })
    .join('');

type CommanderOption = Command['options'][number];
const identityOf = ({ flags, description }: CommanderOption): string => `${flags} ${description}`;

/** Flags, with their meaning, of three verbs in four. */
function sharedBy(commands: readonly Command[]): CommanderOption[] {
  const options = new Map<string, CommanderOption[]>();
  for (const option of commands.flatMap((command) => command.options)) {
    const identity = identityOf(option);
    options.set(identity, [...(options.get(identity) ?? []), option]);
  }
  return [...options.values()]
    .filter((same) => same.length > commands.length * (3 / 4))
    .flatMap((same) => same.slice(0, 1));
}

/** What stands in angle brackets would be taken for HTML. */
const describe = (command: Command): string =>
  command.description().replace(/<[\w-]+>(?:\/<[\w-]+>)*/g, (name) => code(name));

export async function metactlPage(): Promise<string> {
  const root = createMetactlProgram();
  await loadAllSubcommands(root);
  const all = leaves(root, 'metactl');
  const shared = sharedBy(all.map(([, command]) => command));
  const everywhere = shared.map(identityOf);
  const flagRows = (options: readonly CommanderOption[]): string[][] =>
    options.map(({ flags, description }) => [code(flags), description]);
  const verbs = all.map(([path, command]) => {
    const own = command.options.filter((option) => !everywhere.includes(identityOf(option)));
    const flags = own.length === 0 ? '' : `\n\n${table(['flag', 'meaning'], flagRows(own))}`;
    return `### ${code(`${path}${argumentsOf(command)}`)}\n\n${describe(command)}${flags}`;
  });
  const exits = Object.entries(EXIT_CODES).map(([name, value]) => [
    String(value),
    EXIT_MEANINGS[name as keyof typeof EXIT_CODES],
  ]);
  return `# metactl

\`npx metactl <noun> <verb>\`, on the broker of \`--context\`, \`NATS_URL\`
or the NATS context in use.

## The broker

${table(['variable', 'meaning'], ENVIRONMENT)}

## Exit codes

${table(['code', 'meaning'], exits)}

## Flags of nearly every verb

${table(['flag', 'meaning'], flagRows(shared))}

## Verbs

${verbs.join('\n\n')}
`;
}
