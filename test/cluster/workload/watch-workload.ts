import { MetadClient } from '@metad/client';
import { parseLogPosition } from '@metad/contract';
import { connect } from '@nats-io/transport-node';
import { eventually } from '../process/child.js';

/** What one watch on a workload's namespace has received. */
export interface WatchLog {
  readonly name: string;
  readonly changes: WatchedChange[];
  /** Restarts and errors of the watch. Each one means that the consumer may have missed events. */
  readonly interruptions: string[];
}

export interface WatchedChange {
  readonly partition: number;
  readonly index: number;
  readonly kind: string;
  readonly id: string;
}

/** Keeps one watch of the client library open through each broker, and records its messages. */
export class WatchWorkload {
  readonly logs: WatchLog[] = [];
  private readonly closers: (() => Promise<void>)[] = [];

  constructor(readonly namespace: string) {}

  /** Resolves when all watches are open, so that they must deliver every later change. */
  async start(brokerUrls: readonly string[]): Promise<void> {
    await Promise.all(
      brokerUrls.map((url, at) =>
        this.open(url, `the watch of ${this.namespace} through b${at + 1}`),
      ),
    );
  }

  async stop(): Promise<void> {
    await Promise.all(this.closers.splice(0).map((close) => close()));
  }

  private async open(servers: string, name: string): Promise<void> {
    const connection = await connect({
      servers,
      maxReconnectAttempts: -1,
      reconnectTimeWait: 200,
      ignoreClusterUpdates: true,
    });
    const client = await MetadClient.over(connection, { namespace: this.namespace });
    const watch = client.watch();
    const log: WatchLog = { name, changes: [], interruptions: [] };
    const record = async (): Promise<void> => {
      for await (const message of watch) {
        if (message.event === 'restart') log.interruptions.push(message.reason);
        if (message.event !== 'change') continue;
        for (const [partition, index] of parseLogPosition(message.position).indexes) {
          log.changes.push({ partition, index, kind: message.kind, id: message.id });
        }
      }
    };
    const recording = record().catch((error: unknown) => log.interruptions.push(String(error)));
    this.logs.push(log);
    this.closers.push(async () => {
      await client.close();
      await recording;
      await connection.close();
    });
    await eventually(`${name} to open`, async () => watch.standing().live);
  }
}
