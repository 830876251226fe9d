import { randomUUID } from 'node:crypto';
import { createInbox } from '@nats-io/transport-node';
import { eventually } from '../../../fixtures/eventually.js';
import { answerMs } from '../../../fixtures/cluster/replies.js';
import type { Cluster, Row } from '../cluster.js';
import { commands, filters, queries, type Command, type Query } from './requests.js';

const concurrentQueries = 8;

export interface SentCommand {
  readonly namespace: string;
  readonly name: string;
  readonly body: Row;
  readonly reply: Row;
}

/** Everything that a program without a client library sees when it sends `requests.ts`. */
export interface Transcript {
  readonly sent: readonly SentCommand[];
  readonly answers: Row;
}

/** Sends plain NATS requests, so that no client library can hide a change of the protocol. */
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

  /** Sends all commands, queries and watch filters of `requests.ts` in an empty namespace. */
  async transcript(namespace: string): Promise<Transcript> {
    const start = await this.position();
    const sent: SentCommand[] = [];
    const answers: Row = {};
    for (const [at, [name, data, envelope]] of commands.entries()) {
      const meta = { actor: `deployer-${at % 3}`, reason: `step ${at}: größer ✓` };
      const command = await this.command(namespace, [name, data, { meta, ...envelope }]);
      sent.push(command);
      answers[`command ${at} ${name}`] = command.reply;
    }
    Object.assign(answers, await this.queryAll(namespace, queries));
    for (const filter of filters) {
      const missed = await this.query(namespace, ['Catchup', { after: start, filter }], 1_000);
      const changes = missed['items'] as Row[] | undefined;
      if (!changes?.length)
        throw new Error(`no changes match: ${JSON.stringify([filter, missed])}`);
      const isComplete = (messages: Row[]) => messages.length >= changes.length;
      const watched = await this.watch(namespace, { filter, from: start }, isComplete);
      answers[`Catchup ${JSON.stringify(filter)}`] = byRecord(changes);
      answers[`watch ${JSON.stringify(filter)}`] = byRecord(watched);
    }
    const snapshot = await this.watch(namespace, { from: 'snapshot' }, (messages) =>
      messages.some(({ event }) => event === 'snapshot-end'),
    );
    answers['snapshot'] = byRecord(snapshot.flatMap(({ record }) => (record as Row) ?? []));
    return { sent, answers };
  }

  /** Collects the messages of a watch, except `progress`, until `isComplete` returns true. */
  private async watch(
    namespace: string,
    request: Row,
    isComplete: (messages: Row[]) => boolean,
  ): Promise<Row[]> {
    return eventually(`a watch with ${JSON.stringify(request)} is not reset`, async () => {
      const inbox = createInbox();
      const watchId = randomUUID();
      const messages: Row[] = [];
      const subscription = this.cluster.nodes.nats.subscribe(inbox);
      try {
        const opened = await this.request(`watch.${namespace}`, { watchId, inbox, ...request });
        if (opened['error'] !== undefined) return [opened];
        for await (const message of subscription) {
          message.respond();
          const body = message.json<Row>();
          if (body['event'] === 'reset') return null;
          if (body['event'] !== 'progress') messages.push(body);
          if (isComplete(messages)) break;
        }
        return messages;
      } finally {
        subscription.unsubscribe();
      }
    });
  }
}

/** Sorts records or changes by record, because only the order within a partition is defined. */
function byRecord(items: readonly Row[]): Row[] {
  const key = (item: Row): string => {
    const tenantId = item['tenantId'] ?? (item['data'] as Row | undefined)?.['tenantId'];
    return JSON.stringify([tenantId, item['id']]);
  };
  return [...items].sort((a, b) => key(a).localeCompare(key(b)));
}
