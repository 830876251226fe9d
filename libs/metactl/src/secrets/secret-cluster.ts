import { setTimeout as sleep } from 'node:timers/promises';
import type { MetadClient } from '@metad/client';
import {
  ALL_NAMESPACES,
  MetadError,
  type CommandRequest,
  type CommandReply,
  type RecordBody,
  type SecretStatusReply,
} from '@metad/contract';
import { secretFieldNames, type KindDeclaration } from '@metad/kinds';
import { RESEALING_REASON } from '@metad/kinds/rules';
import { CliTimeoutError, isTransientError } from '@metad/terminal/errors.js';
import { currentUserAtHost } from '@metad/terminal/service-requester.js';
import { systemClock } from '@metad/wire';
import { firstReply } from '../session/first-reply.js';
import { KindDeclarationResolver } from '../session/kind-declaration-resolver.js';
import type { MetactlSession } from '../session/metactl-session.js';

const retryDelayMs = 200;

/** The requests that `metactl secret` sends to the cluster. */
export interface SecretCluster {
  status(): Promise<SecretStatusReply>;
  /** Returns the current declarations of the kinds that have a secret field. */
  kinds(): Promise<readonly KindDeclaration[]>;
  /**
   * Yields a kind's records in all namespaces, with every write that was acknowledged before the call.
   * After `restart`, the scan begins again, and the caller must discard the earlier records.
   */
  scan(kind: KindDeclaration): AsyncIterable<RecordBody | 'restart'>;
  /** Retries until the cluster has accepted or rejected the patch, or until the timeout. */
  patch(
    kind: KindDeclaration,
    namespace: string,
    request: Required<Pick<CommandRequest, 'commandId' | 'data' | 'expect'>>,
  ): Promise<CommandReply['outcome']>;
}

export function connectSecretCluster(session: MetactlSession, timeoutMs: number): SecretCluster {
  // A client can send commands to the leaders in batches only if it has their kind's declaration.
  const clients = new Map<string, Promise<MetadClient>>();
  const clientFor = (kind: KindDeclaration): Promise<MetadClient> => {
    const client =
      clients.get(kind.kind) ??
      session.client({ namespace: ALL_NAMESPACES, routing: 'leader', kinds: [kind], timeoutMs });
    clients.set(kind.kind, client);
    return client;
  };
  const read = <Reply>(send: () => Promise<Reply>): Promise<Reply> =>
    retryUntilTimeout(timeoutMs, send);
  const meta = { actor: currentUserAtHost(), reason: RESEALING_REASON };
  return {
    status: () => read(() => session.admin('_any', 'secret', 'status')),
    kinds: async () => {
      // The session's resolver would return the declarations of the first call again.
      const resolver = new KindDeclarationResolver((verb, body) =>
        read(async () => {
          const reply = await session.admin('_any', 'kind', verb, body);
          if (reply['unconfirmed'] !== true) return reply;
          throw new MetadError(
            'NO_LEADER',
            'the node could not confirm that its kinds are current',
          );
        }),
      );
      const names = (await resolver.list()).map(({ kind }) => String(kind));
      const found = await Promise.all(names.map((name) => resolver.find(name)));
      return found.flatMap((kind) => (kind && secretFieldNames(kind).length > 0 ? [kind] : []));
    },
    async *scan(kind) {
      yield* readSnapshot(await clientFor(kind), kind.kind, timeoutMs);
    },
    patch: async (kind, namespace, { commandId, data, expect }) => {
      const client = (await clientFor(kind)).in(namespace);
      const options = { commandId, expect, meta, brief: true };
      return (await client.command(patchCommandOf(kind), data, options)).outcome;
    },
  };
}

/** Repeats a read-only request, so that an election does not end a long rotation. */
async function retryUntilTimeout<Reply>(
  timeoutMs: number,
  send: () => Promise<Reply>,
): Promise<Reply> {
  for (const endsAt = performance.now() + timeoutMs; ; await sleep(retryDelayMs)) {
    try {
      return await firstReply(systemClock, timeoutMs, send);
    } catch (error) {
      if (!isTransientError(error) || performance.now() >= endsAt) throw error;
    }
  }
}

/** Only applied kinds have secret fields, and each of them has a patch command. */
export const patchCommandOf = ({ commands }: KindDeclaration): string =>
  Object.keys(commands).find((name) => commands[name] === 'patch') as string;

/** Reads the snapshot of a watch, because a list would need PostgreSQL. */
async function* readSnapshot(
  client: MetadClient,
  kind: string,
  timeoutMs: number,
): AsyncGenerator<RecordBody | 'restart'> {
  const watch = client.watch(
    { kind },
    { from: 'snapshot', consistency: 'linearizable', snapshotBatches: true },
  );
  // A watch retries for as long as it is open.
  const silence = setTimeout(() => watch.close(), timeoutMs);
  try {
    for await (const message of watch) {
      if (message.event === 'snapshot-end') return;
      if (message.event === 'snapshot') yield message.record;
      if (message.event === 'restart') yield 'restart';
      silence.refresh();
    }
  } finally {
    clearTimeout(silence);
  }
  throw new CliTimeoutError(
    `the scan of ${kind} has received nothing for ${timeoutMs} ms; see metactl cluster status`,
  );
}
