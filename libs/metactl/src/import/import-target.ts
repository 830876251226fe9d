import type { MetadClient } from '@metad/client';
import {
  ALL_NAMESPACES,
  MetadError,
  type CommandReply,
  type CommandRequest,
} from '@metad/contract';
import type { KindDeclaration } from '@metad/kinds';
import type { RecordReader } from '../planner/trades.js';
import { readStoredRecord } from '../declarative/stored-record.js';
import { withTypedInputs } from '../sending/declared-commands.js';
import { isRequestTooLarge, toCliError } from '../sending/send.js';
import { isBuiltInKind, isPermissionDeniedError } from '../session/kind-declaration-resolver.js';
import type { MetactlSession } from '../session/metactl-session.js';
import { sendSetRecord } from '../session/send-set-record.js';

export type ImportRequest = Omit<CommandRequest, 'deadline'>;

/** The requests that an import sends to the cluster. */
export interface ImportTarget {
  /** Sends one command and retries until the cluster has either accepted or rejected it. */
  command(namespace: string, command: string, request: ImportRequest): Promise<CommandReply>;
  /** Writes a record with the admin operation `record.set`, which ignores enum transitions and conditions. */
  setRecord(namespace: string, request: ImportRequest): Promise<CommandReply>;
}

interface TargetOptions {
  readonly timeoutMs: number;
  readonly wantsBrief: boolean;
}

export async function connectTarget(
  session: MetactlSession,
  { timeoutMs, wantsBrief }: TargetOptions,
): Promise<ImportTarget> {
  // Each line has its own namespace, so the leaders reply to the operators' inboxes.
  const connect = (kinds: readonly KindDeclaration[]): Promise<MetadClient> =>
    session.client({ namespace: ALL_NAMESPACES, routing: 'leader', kinds });
  const general = await connect([]);
  // A client can send commands to the leaders in batches only if it has their kind's declaration.
  const clientsByKind = new Map<KindDeclaration, Promise<MetadClient>>();
  const clientsByCommand = new Map<string, MetadClient>();
  const clientFor = async (command: string): Promise<MetadClient> => {
    const kind = await session.kinds.ofCommand(command);
    if (kind === null) return general;
    if (!isBuiltInKind(kind) && !clientsByKind.has(kind)) clientsByKind.set(kind, connect([kind]));
    const client = (await clientsByKind.get(kind)) ?? general;
    clientsByCommand.set(command, client);
    return client;
  };
  return {
    command: async (namespace, command, request) => {
      const client = (clientsByCommand.get(command) ?? (await clientFor(command))).in(namespace);
      await session.requireInboxes(namespace);
      const { data: given, ...envelope } = request;
      const data = await withTypedInputs(session.kinds, { command, data: given });
      for (let brief = wantsBrief; ; brief = false) {
        try {
          return await client.command(command, data, { timeoutMs, brief, ...envelope });
        } catch (error) {
          if (!(error instanceof MetadError)) throw error;
          // A request that is too large may fit without the field `brief`.
          if (!brief || !isRequestTooLarge(error)) throw toCliError(error, request.commandId);
        }
      }
    },
    setRecord: (namespace, request) => sendSetRecord(session, { namespace, ...request }, timeoutMs),
  };
}

/** Returns a reader that stops asking once it has been denied, because denials are audited. */
export function readerUntilDenied(session: MetactlSession): RecordReader {
  let isDenied = false;
  return async (address) => {
    try {
      return isDenied ? null : ((await readStoredRecord(session, address))?.data ?? null);
    } catch (error) {
      isDenied ||= isPermissionDeniedError(error);
      throw error;
    }
  };
}
