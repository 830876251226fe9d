import { randomUUID } from 'node:crypto';
import { connect, createInbox, type NatsConnection } from '@nats-io/transport-node';
import type { ErrorBody } from '@metad/contract';

export const CALL_TYPES = ['command', 'lookup', 'list'] as const;
export type CallType = (typeof CALL_TYPES)[number];

const namespace = 'plain';
const tenants = 16;

interface Call {
  readonly type: CallType;
  readonly resolve: (hasSucceeded: boolean) => void;
  /** The replies that state an outcome. Only a node that has acted on the request sends one. */
  readonly outcomes: string[];
}

/**
 * Sends each request once to the shared subjects, as a program without the client library does.
 * Unlike such a program, it keeps listening after the first reply.
 */
export class PlainCaller {
  private readonly calls: Call[] = [];
  private readonly inbox = createInbox();

  private constructor(private readonly connection: NatsConnection) {
    connection.subscribe(`${this.inbox}.*`, {
      callback: (_error, message) => {
        const call = this.calls[Number(message.subject.slice(this.inbox.length + 1))] as Call;
        // The broker's "no responders" has no body.
        if (message.data.length === 0) return call.resolve(false);
        const { error, outcome } = message.json<Partial<ErrorBody> & { outcome?: string }>();
        if (error?.definite !== false) call.outcomes.push(error?.code ?? outcome ?? 'item');
        call.resolve(error === undefined || error.code === 'NOT_FOUND');
      },
    });
  }

  static async connect(servers: string): Promise<PlainCaller> {
    const options = { maxReconnectAttempts: -1, ignoreClusterUpdates: true };
    return new PlainCaller(await connect({ servers, ...options }));
  }

  /** Describes the commands on which more than one node has acted. */
  get violations(): string[] {
    return this.calls
      .filter(({ type, outcomes }) => type === 'command' && outcomes.length > 1)
      .map(({ outcomes }) => `several nodes acted on one command: ${outcomes.join(', ')}`);
  }

  /** Resolves with true if the first reply arrives in time and reports success. */
  call(type: CallType, timeoutMs: number): Promise<boolean> {
    const number = this.calls.length;
    const tenantId = `t${Math.floor(number / CALL_TYPES.length) % tenants}`;
    const [subject, body] = {
      command: [
        `cmd.${namespace}.PlaceTenant`,
        { commandId: randomUUID(), data: { tenantId, cell: `cell-${number}` } },
      ],
      lookup: [`query.${namespace}.GetTenant`, { params: { tenantId } }],
      list: [`query.${namespace}.ListTenants`, { params: {} }],
    }[type] as [string, object];
    return new Promise((resolve) => {
      this.calls.push({ type, resolve, outcomes: [] });
      setTimeout(resolve, timeoutMs, false).unref();
      const reply = `${this.inbox}.${number}`;
      this.connection.publish(`metad.v1.${subject}`, JSON.stringify(body), { reply });
    });
  }

  close(): Promise<void> {
    return this.connection.close();
  }
}
