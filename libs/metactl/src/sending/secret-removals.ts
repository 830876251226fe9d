// A put replaces the whole record, but its writer cannot see the secrets that it omits. `import` and
// `cmd` therefore report the secrets that a command removes. They ask the leader to list them in its
// reply, which needs no further request and no permission beyond that of the command.
import { uuidV7 } from '@metad/client';
import { MetadError, type CommandReply, type CommandRequest } from '@metad/contract';
import { mayRemoveSecrets, omittedSecretsOf, secretsRemovedIn } from '@metad/kinds/rules';
import { NoRespondersError, NotPermitted } from '@metad/terminal/errors.js';
import { formatRemovedSecrets, withFieldsKept } from '../declarative/secret-values.js';
import type { RecordCommand } from '../import/record-commands.js';
import type { KindDeclarationResolver } from '../session/kind-declaration-resolver.js';
import { stepsOf } from './command-steps.js';
import { isRequestTooLarge } from './send.js';

type Send = (request: CommandRequest) => Promise<CommandReply>;

/** The commands of applied kinds, for a user who may not read their declarations. */
const PUT = /^Put[A-Z]/;
const PATCH = /^Patch[A-Z]/;

/** Makes a put, or each put step, keep the stored secrets that it omits, if its kind is known. */
export async function keepOmittedSecrets(
  kinds: KindDeclarationResolver,
  write: RecordCommand,
): Promise<RecordCommand> {
  const keep = async (step: RecordCommand): Promise<RecordCommand> => {
    const kind = await kinds.ofCommand(step.command);
    return kind === null ? step : withFieldsKept(kind, step, omittedSecretsOf(kind, step));
  };
  const steps = stepsOf(write);
  if (steps === null) return keep(write);
  return { ...write, data: { ...write.data, commands: await Promise.all(steps.map(keep)) } };
}

/** Returns true if a command or one of its steps is a put of a kind whose declaration is not known. */
export async function hasUnknownPut(
  kinds: KindDeclarationResolver,
  write: RecordCommand,
): Promise<boolean> {
  for (const { command } of stepsOf(write) ?? [write])
    if (PUT.test(command) && (await kinds.ofCommand(command)) === null) return true;
  return false;
}

/** Sends commands, and passes to `report` a description of each record that loses secrets. */
export class SecretRemovalReporter {
  constructor(
    private readonly kinds: KindDeclarationResolver,
    private readonly report: (removal: string) => void,
  ) {}

  async send(command: string, request: CommandRequest, send: Send): Promise<CommandReply> {
    const write = { ...request, command } as RecordCommand;
    const risks = await Promise.all((stepsOf(write) ?? [write]).map((one) => this.mayRemove(one)));
    if (!risks.includes(true)) return send(request);
    const { removedSecrets, ...reply } = await this.sendListing(request, send);
    if (reply.outcome !== 'applied' && reply.resent !== true) return reply;
    if (removedSecrets === undefined)
      this.report(`could not check whether ${command} removes a secret`);
    for (const removed of removedSecrets ?? []) this.report(formatRemovedSecrets(removed));
    return reply;
  }

  private async sendListing(request: CommandRequest, send: Send): Promise<CommandReply> {
    if (request.dryRun === true) {
      const reply = await send(request);
      return withRemovalsOf(reply, reply);
    }
    try {
      return await send({ ...request, listRemovedSecrets: true });
    } catch (error) {
      if (!(error instanceof MetadError)) throw error;
      // A request that is too large may fit without the field.
      if (!isRequestTooLarge(error)) throw error;
    }
    const dryRun = await tryDryRun(request, send);
    return withRemovalsOf(dryRun, await send(request));
  }

  private async mayRemove(step: RecordCommand): Promise<boolean> {
    const { command, data } = step;
    // The command is retried while no node is running, so a failed lookup must not stop it.
    const kind = await this.kinds.ofCommand(command).catch(() => null);
    if (kind !== null) return mayRemoveSecrets(kind, step);
    return PUT.test(command) || (PATCH.test(command) && Object.values(data).includes(null));
  }
}

function tryDryRun(request: CommandRequest, send: Send): Promise<CommandReply | null> {
  const dryRun = { ...request, commandId: uuidV7(Date.now()), dryRun: true, brief: false };
  return send(dryRun).catch((error: unknown) => {
    if (error instanceof NoRespondersError || error instanceof NotPermitted) throw error;
    // The command decides the outcome: it may be a duplicate although its dry run is rejected.
    return null;
  });
}

function withRemovalsOf(dryRun: CommandReply | null, reply: CommandReply): CommandReply {
  const removedSecrets = dryRun && secretsRemovedIn(dryRun);
  return removedSecrets ? { ...reply, removedSecrets } : reply;
}
