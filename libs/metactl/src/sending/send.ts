import { MetadError, type CommandReply, type MetadClient } from '@metad/client';
import { isForgottenCommandError, type CommandRequest } from '@metad/contract';
import { commandEnvelopeSchema } from '@metad/contract/requests';
import {
  NoRespondersError,
  NotPermitted,
  OutcomeUnknown,
  UsageError,
} from '@metad/terminal/errors.js';
import { stringFlag, type FlagValues } from '../flags.js';
import { validateSubjectToken } from '../session/metactl-session.js';

/**
 * Default timeout of a command, including all retries. It is longer than a leader election takes.
 */
export const defaultCommandTimeoutMs = 30_000;

/** Flags of the subcommands that write records. Their values are stored in the history. */
export const HISTORY_FLAGS = {
  actor: stringFlag('<name>', 'actor to record in the history'),
  reason: stringFlag('<text>', 'reason to record in the history'),
};

/** Rejects invalid flags before a run of many commands, each of which would fail because of them. */
export function requireValidMeta(meta: CommandRequest['meta'], actorFlag = '--actor'): void {
  const issue = commandEnvelopeSchema.shape.meta.safeParse(meta).error?.issues[0];
  if (issue === undefined) return;
  throw new UsageError(`${issue.path[0] === 'actor' ? actorFlag : '--reason'}: ${issue.message}`);
}

export function historyMetadataOf({
  actor,
  reason,
}: FlagValues<typeof HISTORY_FLAGS>): Pick<CommandRequest, 'meta'> {
  const meta = { ...(actor !== undefined && { actor }), ...(reason !== undefined && { reason }) };
  return Object.keys(meta).length > 0 ? { meta } : {};
}

/**
 * Sends a command through the client library, which retries with the same `commandId` until the
 * outcome is known or the timeout expires.
 *
 * Throws `UsageError` if the name is not valid in a subject, `MetadError` if the command was
 * rejected, `OutcomeUnknown` if it may have taken effect, and `NoRespondersError` or `NotPermitted`
 * if it was certainly not received.
 */
export async function sendCommand(
  client: MetadClient,
  command: string,
  request: CommandRequest,
  timeoutMs = defaultCommandTimeoutMs,
): Promise<CommandReply> {
  const { data, deadline, ...rest } = request;
  const name = validateSubjectToken('command', command);
  const until = deadline === undefined ? {} : { deadline: new Date(deadline) };
  try {
    return await client.command(name, data, { ...rest, ...until, timeoutMs });
  } catch (error) {
    if (!(error instanceof MetadError)) throw error;
    if (request.dryRun === true && error.code === 'OUTCOME_UNKNOWN')
      throw new OutcomeUnknown(error.message);
    throw toCliError(error, request.commandId);
  }
}

/**
 * Converts an error of the client library into a CLI error. `details.reason` is set only on errors
 * that the library raises itself, which distinguishes them from errors that a node returned.
 */
export function toCliError(error: MetadError, commandId: string): Error {
  if (isForgottenCommandError(error)) return error;
  if (error.code === 'OUTCOME_UNKNOWN') {
    return new OutcomeUnknown(
      `the outcome of command ${commandId} is unknown (${error.message}); sending it again with ` +
        `the same id is safe: --command-id ${commandId}`,
    );
  }
  const { reason } = error.details;
  if (error.code === 'FORBIDDEN' && reason === 'forbidden') return new NotPermitted(error.message);
  if (error.code === 'NO_LEADER' && typeof reason === 'string') {
    return new NoRespondersError(`${error.message}: is a node running there?`);
  }
  return error;
}

export const isRequestTooLarge = ({ details: { limit } }: MetadError): boolean =>
  limit === 'requestBytesMax' || limit === 'max_payload';
