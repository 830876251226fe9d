import type { Command } from 'commander';
import { EXIT_CODES } from '@metad/terminal/errors.js';
import { loadAllSubcommands, createMetactlProgram } from '@metad/metactl/program.js';
import { code, table } from './markdown.js';

const EXIT_MEANINGS: Readonly<Record<keyof typeof EXIT_CODES, string>> = {
  done: 'The command succeeded.',
  usage: 'The command line is invalid; the message says how to correct it.',
  cannotConnect: 'The broker is unreachable, or no node answers.',
  notAllowed: 'The broker or the service denied access.',
  rejected:
    'The request was rejected because of a rule, a conflict or a deadline, and had no effect.',
  serverFault: 'The service cannot handle the request at the moment.',
  outcomeUnknown: 'The command may have taken effect. Retry it with the same `--command-id`.',
  degraded:
    'A check found a problem, `diff` or a verification found a difference, a bucket is not live after `bucket set`, `secret rotate` skipped a value, a reader is behind, the condition of `wait` was not met in time, `delete --all` left records after its timeout or found new ones, or `lock` did not acquire its lock.',
};

/** The environment variables that metactl reads. */
const ENVIRONMENT = [
  [
    '`NATS_URL`',
    'URL of the broker, or several separated by commas. Without it, the current NATS context is used.',
  ],
  [
    '`NATS_CONTEXT`',
    'Name of the current NATS context, or the absolute path of its file. The default is the name in `~/.config/nats/context.txt`.',
  ],
  ['`NATS_URL_FILE`', 'Path of a file that holds `NATS_URL`.'],
  ['`NATS_CREDS`, `NATS_NKEY`', 'Path of a credentials file or of an NKey seed file.'],
  [
    '`NATS_TLS_CA`, `NATS_TLS_CERT`, `NATS_TLS_KEY`',
    'Paths of the CA certificate, the client certificate and its private key.',
  ],
  [
    '`NATS_TLS_HANDSHAKE_FIRST`',
    '`on` if the broker has `handshake_first`. The field `tls_first` of a context has the same effect.',
  ],
  [
    '`NATS_TLS_STRICT_HOST`',
    "`off` accepts a broker's [certificate for `localhost`](../operations/broker.md#tls) at another address. So does `tls_strict_host: false` in a context. An explicit `on` or `true` overrides the other setting.",
  ],
  [
    '`NATS_INBOX_PREFIX`',
    "Prefix of reply inboxes. The default is `_INBOX.{namespace}`, which is `_INBOX._all` for administration. With a node's login and `METAD_NODE`, it is `_INBOX.$node`, and only administration is permitted. It must begin with `_INBOX` or equal the nodes' `METAD_INBOX_PREFIX`. A [back end](../operations/security.md#let-a-back-end-use-all-namespaces) has `_INBOX.{namespace}.<user>`.",
  ],
  [
    '`METAD_NAMESPACE`',
    'Namespace to use without `-n`. The field `namespace` of a context has the same effect.',
  ],
  [
    '`METAD_BROKER_ROLE`',
    '`service` if the user has only that [role](../operations/security.md#broker-roles), so that only administrative commands send administrative requests. Reading the declaration of a custom kind is such a request, so `get`, `list` and the other commands that take its name exit with code 3; use `query` and `cmd`. A context has the field `broker_role` instead.',
  ],
  ['`METAD_USER`', 'User name that the broker verifies; commands are recorded under it.'],
  ['`VISUAL`, `EDITOR`', 'Editor that `metactl edit` runs; the default is `vi`.'],
  ['`METAD_BACKUP`', 'Default location of backups: a path or `s3://bucket/prefix`.'],
  ['`METAD_BACKUP_SECRET`', 'Secret that authenticates backups.'],
  ['`METAD_BACKUP_STAGING`', 'Local directory in which backups for S3 are assembled.'],
  ['`METAD_SUBJECT_PREFIX`', 'Subject prefix of the nodes, `metad.v1` by default.'],
];

/** The sections of `metactl cluster report`. */
const REPORT_SECTIONS = [
  ['`metactl`', 'The version of metactl.'],
  [
    '`missing`',
    'Each request that has failed, with its node and the cause. The section that needs the reply is null or incomplete.',
  ],
  ['`health`', 'The faults and warnings of `check health`.'],
  ['`members`', 'The rows of `member list`, which needs a quorum.'],
  [
    '`nodes`',
    "Each node's version, feature level, status and projections, and the settings that it was given, with secrets masked.",
  ],
  [
    '`partitions`, `placement`, `openTransactions`',
    "Each partition's leader, replicas and problems, where the replicas are placed, and the oldest open transactions.",
  ],
  [
    '`jobs`',
    "The rebuilds and verifications of metad's tables, with the tables and columns of the first 10 differences.",
  ],
  [
    '`readModels`',
    "The read models of all namespaces, with the result of each running version's latest job.",
  ],
];

/** How `metactl delete --all` can end. */
const DELETE_ALL_OUTCOMES = [
  ['`empty`', 'A final list found no record.', '0'],
  ['`deleting`', 'The records in `remaining` wait for cleanups.', '7, or 0 with `--no-wait`'],
  ['`appeared`', 'The records in `appeared` were created meanwhile. Stop their writer.', '7'],
  ['`rejected`', 'A record cannot be deleted, and `remaining` gives the reason.', '4'],
];

/** What `metactl lock` does in each situation. */
const LOCK_EVENTS = [
  [
    'The command exits',
    'Its remaining child processes are stopped. metactl exits with the status of the command, which is 128 plus the signal number if a signal ended it.',
  ],
  ['The command cannot be started', 'Exit code 127 if it is not found, otherwise 126.'],
  ['The lock is not acquired', 'Exit code 7, with `--no-wait` or after `--timeout`.'],
  [
    'The lock is lost or cannot be renewed',
    'The process group receives SIGTERM at 90% of `--ttl` after the last renewal, or at once if a renewal is rejected, and SIGKILL 5% of `--ttl` later. Exit code 6.',
  ],
  [
    'metactl receives a signal',
    'SIGINT, SIGTERM, SIGHUP, SIGQUIT, SIGUSR1, SIGUSR2 and SIGWINCH are forwarded, and the lock is held until the command exits. Ctrl-Z is ignored.',
  ],
  ['metactl is killed', 'A watchdog process kills the process group, and the lock expires.'],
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

const commonFlagUsesMin = 3;
/** Nearly every command has these flags, so the page names the commands that lack them. */
const GENERAL_FLAGS = ['--output', '--context'];

/** Returns the flags that many commands share, each with its most frequent description. */
function commonFlagsOf(commands: readonly Command[]): CommanderOption[] {
  const options = new Map<string, CommanderOption[]>();
  for (const option of commands.flatMap((command) => command.options)) {
    const identity = identityOf(option);
    options.set(identity, [...(options.get(identity) ?? []), option]);
  }
  return [...options.values()]
    .filter((same) => same.length >= commonFlagUsesMin)
    .sort((a, b) => b.length - a.length)
    .flatMap((same) => same.slice(0, 1))
    .filter((option, _, all) => option === all.find(({ long }) => long === option.long));
}

/** Formats placeholders in angle brackets as code, so that Markdown does not read them as HTML. */
const describe = (command: Command): string =>
  command.description().replace(/<[\w-]+>(?:\/<[\w-]+>)*/g, (name) => code(name));

const listFlags = (options: readonly CommanderOption[]): string =>
  options.map(({ flags, description }) => `- \`${flags}\`: ${description}`).join('\n');

/** Names a common flag, with its default if only that differs. Returns null for any other flag. */
function abbreviate(option: CommanderOption, common: readonly CommanderOption[]): string | null {
  const split = (one: CommanderOption): string[] => identityOf(one).split(/(?= \(default: \d+\)$)/);
  const [meaning, ownDefault = ''] = split(option);
  const same = common.find((one) => split(one)[0] === meaning);
  if (!same) return null;
  return `${code(`--${option.name()}`)}${same.description === option.description ? '' : ownDefault}`;
}

export async function metactlPage(): Promise<string> {
  const root = createMetactlProgram();
  await loadAllSubcommands(root);
  const all = leaves(root, 'metactl');
  const common = commonFlagsOf(all.map(([, command]) => command));
  const general = GENERAL_FLAGS.map((flag) => {
    const lacking = all.filter(([, { options }]) => !options.some(({ long }) => long === flag));
    const names = lacking.map(([path]) => code(path.replace('metactl ', '')));
    return `Every command takes ${code(flag)}, except ${names.join(', ')}.`;
  });
  const verbs = all.map(([path, command]) => {
    const own = command.options.filter((option) => abbreviate(option, common) === null);
    const names = command.options
      .filter(({ long = '' }) => !GENERAL_FLAGS.includes(long))
      .flatMap((option) => abbreviate(option, common) ?? []);
    return [
      `### ${code(`${path}${argumentsOf(command)}`)}`,
      describe(command),
      ...(own.length > 0 ? [listFlags(own)] : []),
      ...(names.length > 0 ? [`Common flags: ${names.join(', ')}`] : []),
    ].join('\n\n');
  });
  const exits = Object.entries(EXIT_CODES).map(([name, value]) => [
    String(value),
    EXIT_MEANINGS[name as keyof typeof EXIT_CODES],
  ]);
  return `# metactl

\`metactl\` connects to the broker given by \`--context\`, \`NATS_URL\` or the current NATS context,
and otherwise to the [local cluster](../guides/local-cluster.md). It fails if the chosen context is missing or unusable. \`metactl --help\` lists the commands by task.

A duration is a whole number with the unit \`ms\`, \`s\`, \`m\`, \`h\` or \`d\`, as in \`--timeout 30s\`.

## Output

Results go to standard output. Notes, progress and errors go to standard error.

Control characters in values, keys and messages are printed as escapes, such as \`\\n\` or
\`\\u001b\`, and so are the Unicode characters that override the direction of text. Tables truncate
long values. \`-o json\` and \`-o yaml\` print whole values, which parse to exactly what is stored.

\`history\`, \`describe\` and \`watch\` print the event and the input of a declared command in place of the change's type, as in \`TenantMoved (to=eu-2)\`.
A change that no client's command asked for has its cause, as in \`CellChanged (cause: remainder)\`. \`cmd\` prints the declared event too; for a batch,
it prints the standard type where the reply does not show which step made a change. JSON and YAML output always has the standard type, and that of \`history\`, \`describe\` and \`watch\`
adds \`intent\`, \`cause\`, \`correlationId\` and \`causationId\`.

## Environment

${table(['Variable', 'Meaning'], ENVIRONMENT)}

## Exit codes

${table(['Code', 'Meaning'], exits)}

## Reporting a problem

When you ask for help or report a bug, attach a description of the cluster:

    metactl cluster report --file report.json

The command needs an administrator's login, and changes nothing. Without \`--file\`, it prints the report. The format is JSON, or YAML with \`-o yaml\`.
The report is meant for people, and its fields may change between releases.

${table(['Section', 'Content'], REPORT_SECTIONS)}

**The report holds no secret, and no key or value of a record.** An error message can quote a record, so the report has \`(omitted)\` in place of
such messages and of the ids of records. It keeps the error's kind of record, position and SQLSTATE. To read the message, use \`check health\`, \`job show\`
or \`read-model list\`, and review it before you pass it on. The report does contain the names of hosts, users, files, namespaces, kinds, tables and columns.

The command also works while nodes are down or the cluster has no quorum, and then exits with code 0. It waits up to \`--timeout\` for each reply.
If no node answers, the command writes a report that says so, and exits with code 2. If the broker is unreachable, it writes nothing.

## Emptying a namespace

\`metactl delete --all -n NAME\` counts the records of each kind, asks for confirmation, and deletes them: children before their parents, and referrers
before their targets. It needs an administrator's login and an explicit \`-n\`, and refuses \`_all\`. It also deletes owned records and releases locks.
Quotas, buckets and the history stay; [erase the namespace](../operations/retention.md#erase-a-record-or-a-namespace) to remove the history.

A cleanup may read any record, so the records with cleanups go first, after the children and referrers that block them. The other records stay until
all cleanups have finished. The command waits for cleanups until \`--timeout\` has passed without progress, so their reconcilers must keep running. \`--force\` skips the cleanups.
The deletions are not atomic, and repeating the command continues them. It never deletes a record that was created after the count.

${table(['`outcome` in JSON', 'Meaning', 'Exit code'], DELETE_ALL_OUTCOMES)}

## Running a command under a lock

\`metactl lock NAME -- COMMAND\` acquires a [lock](../guides/locks-and-elections.md), runs the
command in a new process group, and releases the lock. The command's environment has
\`METAD_LOCK_NAME\`, \`METAD_LOCK_OWNER\` and \`METAD_LOCK_FENCE\`.

${table(['Event', 'Result'], LOCK_EVENTS)}

The command inherits the standard streams but has no controlling terminal, so a program that opens
\`/dev/tty\`, such as a password prompt, fails. A process that leaves the process group is not
stopped. The command also keeps running while metactl alone is paused by SIGSTOP. Pass the fence to
the systems that the command writes to, so that they can reject a former holder.

## Common flags

${general.join('\n')}
Each command below names the other common flags that it takes.

${listFlags(common)}

## Commands

${verbs.join('\n\n')}
`;
}
