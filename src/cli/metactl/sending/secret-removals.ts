// A put replaces the whole record, but its writer cannot see the secrets that it omits. `import` and
// `cmd` therefore report the secrets that a command removes. A dry run finds them, because it needs no
// permission beyond that of the command.
import { uuidV7 } from '@metad/client';
import type { CommandReply, CommandRequest, RecordBody } from '@metad/contract';
import { isObject } from '@metad/foundation';
import { secretFieldNames, type KindDeclaration } from '@metad/kinds';
import { NoRespondersError, NotPermitted, UsageError } from '../../errors.js';
import { describeRemovedSecrets, withFieldsKept } from '../declarative/secret-values.js';
import type { RecordCommand } from '../import/record-commands.js';
import type { KindDeclarationResolver } from '../session/kind-declaration-resolver.js';

interface DryRunReply extends CommandReply {
  readonly changes: readonly Readonly<Record<'before' | 'after', RecordBody | null>>[];
}

/** The commands of applied kinds, for a user who may not read their declarations. */
const PUT = /^Put[A-Z]/;
const PATCH = /^Patch[A-Z]/;

const isCommand = (step: unknown): step is RecordCommand =>
  isObject(step) && typeof step['command'] === 'string' && isObject(step['data']);

/** Returns null for a single command, and for malformed steps, which the server rejects. */
function stepsOf({ command, data: { commands } }: RecordCommand): RecordCommand[] | null {
  const hasSteps = command === 'Batch' || command === 'Transaction';
  return hasSteps && Array.isArray(commands) && commands.every(isCommand) ? commands : null;
}

/** Returns the secret fields that a put replaces without giving them. */
function omittedSecretsOf(kind: KindDeclaration, put: RecordCommand): string[] {
  const { command, data, knownFields } = put;
  if (kind.commands[command] !== 'put') return [];
  const omitted = secretFieldNames(kind).filter((name) => !(name in data));
  if (knownFields === undefined || knownFields === null) return omitted;
  return omitted.filter((name) => Array.isArray(knownFields) && knownFields.includes(name));
}

/** Makes a put, or each put step, keep the stored secrets that it omits. */
export async function keepOmittedSecrets(
  kinds: KindDeclarationResolver,
  write: RecordCommand,
): Promise<RecordCommand> {
  const keep = async (step: RecordCommand): Promise<RecordCommand> => {
    const kind = await kinds.ofCommand(step.command);
    if (kind !== null) return withFieldsKept(kind, step, omittedSecretsOf(kind, step));
    if (!PUT.test(step.command)) return step;
    throw new UsageError(
      `--keep-secrets needs the declaration for ${step.command}, but there is none or this user lacks the admin operation kind.show; a patch also keeps omitted secrets`,
    );
  };
  const steps = stepsOf(write);
  if (steps === null) return keep(write);
  return { ...write, data: { ...write.data, commands: await Promise.all(steps.map(keep)) } };
}

/** Sends a command, and passes to `report` a description of each record that loses secrets. */
export async function sendReportingRemovals(
  kinds: KindDeclarationResolver,
  command: string,
  request: CommandRequest,
  send: (request: CommandRequest) => Promise<CommandReply>,
  report: (removal: string) => void,
): Promise<CommandReply> {
  const write = { ...request, command } as RecordCommand;
  const steps = stepsOf(write) ?? [write];
  const risks = await Promise.all(steps.map((step) => mayRemoveSecrets(kinds, step)));
  if (!risks.includes(true)) return send(request);
  const dryRun = { ...request, commandId: uuidV7(Date.now()), dryRun: true, brief: false };
  const trial = (await send(dryRun).catch((error: unknown) => {
    if (error instanceof NoRespondersError || error instanceof NotPermitted) throw error;
    // The command decides the outcome: it may be a duplicate although its dry run is rejected.
    return null;
  })) as DryRunReply | null;
  const reply = await send(request);
  if (reply.outcome !== 'applied' && reply.resent !== true) return reply;
  if (trial === null) report(`could not check whether ${command} removes a secret`);
  for (const { before, after } of trial?.changes ?? []) {
    const removal = before && after && describeRemovedSecrets(before, after.data);
    if (removal !== null) report(removal);
  }
  return reply;
}

async function mayRemoveSecrets(
  kinds: KindDeclarationResolver,
  step: RecordCommand,
): Promise<boolean> {
  const { command, data } = step;
  // The command is retried while no node is running, so a failed lookup must not stop it.
  const kind = await kinds.ofCommand(command).catch(() => null);
  if (kind === null)
    return PUT.test(command) || (PATCH.test(command) && Object.values(data).includes(null));
  const hasNull = secretFieldNames(kind).some((name) => data[name] === null);
  return hasNull || omittedSecretsOf(kind, step).length > 0;
}
