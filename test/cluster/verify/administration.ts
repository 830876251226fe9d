import { connect } from '@nats-io/transport-node';
import type { NatsConnection } from '@nats-io/transport-node';
import { namespace, subjects } from '../workload/subject.js';

export interface PartitionDescription {
  readonly partition: number;
  readonly role: string;
  readonly term: number;
  readonly leader: string | null;
  readonly commitIndex: number;
  readonly appliedIndex: number;
  readonly firstIndex: number;
  readonly lastIndex: number;
  readonly digest: string | null;
}

/** Sends admin requests and queries to individual nodes, each through that node's own broker. */
export class Administration {
  private constructor(
    private readonly connections: readonly NatsConnection[],
    readonly partitions: number,
  ) {}

  static async connect(urls: readonly string[], partitions: number): Promise<Administration> {
    const options = {
      maxReconnectAttempts: -1,
      reconnectTimeWait: 200,
      ignoreClusterUpdates: true,
    };
    const connections = urls.map((servers) => connect({ servers, ...options }));
    return new Administration(await Promise.all(connections), partitions);
  }

  /** Sends an admin request. Throws on timeout, or with the error code if the node rejects it. */
  ask<T>(node: number, noun: string, verb: string, body: object = {}): Promise<T> {
    return this.request(node, subjects.admin(`n${node + 1}`, noun, verb), `${noun}.${verb}`, body);
  }

  /**
   * Sends a query in the workload's namespace. A broker prefers its own subscribers, so `node`
   * answers if it is running. Throws like `ask`.
   */
  query<T>(node: number, name: string, body: object): Promise<T> {
    return this.request(node, subjects.query(namespace, name), name, body);
  }

  private async request<T>(node: number, subject: string, name: string, body: object): Promise<T> {
    const connection = this.connections[node] as NatsConnection;
    const reply = await connection.request(subject, JSON.stringify(body), { timeout: 3_000 });
    const answer = reply.json<T & { error?: { code: string; message: string } }>();
    if (answer.error) throw new Error(`${name}: ${answer.error.code}: ${answer.error.message}`);
    return answer;
  }

  async describe(node: number): Promise<PartitionDescription[]> {
    const { items } = await this.ask<{ items: PartitionDescription[] }>(
      node,
      'partition',
      'describe',
    );
    return items;
  }

  /** Pins the voters of a partition, or unpins them if null. Uses any reachable node. */
  async pinVoters(partition: number, voters: readonly string[] | null): Promise<void> {
    const node = await Promise.any(
      this.connections.map((_, at) => this.describe(at).then(() => at)),
    );
    await this.ask(node, 'partition', 'pin', { partition, voters });
  }

  async close(): Promise<void> {
    await Promise.all(this.connections.map((connection) => connection.close()));
  }
}
