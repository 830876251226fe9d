import { randomUUID } from 'node:crypto';
import { eventually } from '../../../fixtures/eventually.js';
import { answerMs } from '../../../fixtures/cluster/replies.js';
import type { Cluster, Row } from '../cluster.js';
import { commands, type Command, type Query } from './requests.js';

const concurrentQueries = 8;

export interface SentCommand {
  readonly namespace: string;
  readonly name: string;
  readonly body: Row;
  readonly reply: Row;
}

/** Sends plain NATS requests, whose envelope is the same in release 0.1 and in the current code. */
export class Wire {
  constructor(private readonly cluster: Cluster) {}

  /** Repeats the request after a retryable error. Any other error is returned as the reply. */
  request(subject: string, body: Row): Promise<Row> {
    const { nats } = this.cluster.nodes;
    return eventually(`a final reply to ${subject}`, async () => {
      const text = JSON.stringify(body);
      const message = await nats.request(`metad.v1.${subject}`, text, { timeout: answerMs });
      const reply = message.json<{ error?: { retryable: boolean } }>();
      if (reply.error?.retryable === true) throw new Error(message.string());
      return reply;
    });
  }

  async command(namespace: string, [name, data, envelope]: Command): Promise<SentCommand> {
    const body = { commandId: randomUUID(), data, ...envelope };
    return { namespace, name, body, reply: await this.request(`cmd.${namespace}.${name}`, body) };
  }

  /** Returns the error, the item, or the items of all pages. Small pages exercise the cursors. */
  async query(namespace: string, [name, params]: Query, limit = 5): Promise<Row> {
    const items: unknown[] = [];
    for (let cursor: unknown; ;) {
      const body = { params, consistency: 'linearizable', limit, cursor };
      const reply = await this.request(`query.${namespace}.${name}`, body);
      if (!Array.isArray(reply['items'])) return reply;
      items.push(...(reply['items'] as unknown[]));
      cursor = reply['cursor'];
      if (cursor === undefined) return { ...reply, items };
    }
  }

  async queryAll(namespace: string, list: readonly Query[]): Promise<Row> {
    const answers: Row = {};
    const waiting = [...list];
    const work = async (): Promise<void> => {
      for (let query = waiting.pop(); query !== undefined; query = waiting.pop()) {
        answers[JSON.stringify(query)] = await this.query(namespace, query);
      }
    };
    await Promise.all(Array.from({ length: concurrentQueries }, work));
    return answers;
  }

  /** Returns the current position of all partitions. */
  async position(): Promise<string> {
    return String((await this.query('prod', ['ListServices', {}]))['position']);
  }

  /** Sends all commands of `requests.ts` in an empty namespace. */
  async sendAll(namespace: string): Promise<SentCommand[]> {
    const sent: SentCommand[] = [];
    for (const [at, [name, data, envelope]] of commands.entries()) {
      const meta = { actor: `deployer-${at % 3}`, reason: `step ${at}: größer ✓` };
      sent.push(await this.command(namespace, [name, data, { meta, ...envelope }]));
    }
    return sent;
  }
}
