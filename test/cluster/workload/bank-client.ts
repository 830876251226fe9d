import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import type { RecordBody } from '@metad/contract';
import type { Random } from '@metad/foundation';
import type { Json } from '../check/json.js';
import { drawTimeoutMs, statusOf, WorkloadClient, type RawAttempt } from './client.js';
import { internalFault, type History, type RecordedOperation } from './history.js';
import { subjects } from './subject.js';

/** The namespace of the workloads whose commands span partitions. */
export const bankNamespace = 'bank';

const attemptsMax = 4;
/** Longer than a node waits for a decision, so that the checks also see the reply to an abort. */
const timeoutMs = 6_000;
/** Errors that no fault can explain. */
const UNEXPECTED = [internalFault, 'INVALID_ARGUMENT', 'COMMAND_ID_REUSED', 'CROSS_PARTITION'];

export interface Step {
  readonly command: string;
  readonly data: Json;
  readonly expect?: Json;
}

/** The result of all attempts to send one request. */
export interface BankResult {
  readonly status: RecordedOperation['status'];
  /** `accepted` or the code of the rejection, if the request was answered. */
  readonly answer: string | undefined;
  /** The existing records that were read. Undefined if the reply has no reads, as for a retry. */
  readonly records: readonly RecordBody[] | undefined;
  readonly position: string | undefined;
  readonly calledAt: number;
  readonly returnedAt: number;
}

/** Sends each attempt through a random broker, and counts the results under the given names. */
export class BankClient {
  readonly violations = new Set<string>();

  private constructor(
    private readonly clients: readonly WorkloadClient[],
    private readonly history: History,
    private readonly random: Random,
  ) {}

  static async connect(
    urls: readonly string[],
    history: History,
    random: Random,
  ): Promise<BankClient> {
    const clients = await Promise.all(urls.map((url) => WorkloadClient.connect(url, 'bank')));
    return new BankClient(clients, history, random);
  }

  /** Sends one step as an ordinary command, and several as a transaction. */
  send(
    name: string,
    steps: readonly Step[],
    commandId: string = randomUUID(),
  ): Promise<BankResult> {
    const { command, ...body } =
      steps.length === 1
        ? (steps[0] as Step)
        : { command: 'Transaction', data: { commands: steps } };
    return this.request(name, subjects.command(bankNamespace, command), { commandId, ...body });
  }

  lookUp(name: string, query: string, params: Json): Promise<BankResult> {
    const body = { params, consistency: 'linearizable' };
    return this.request(name, subjects.query(bankNamespace, query), body);
  }

  async close(): Promise<void> {
    await Promise.all(this.clients.map((client) => client.close()));
  }

  private async request(name: string, subject: string, body: Json): Promise<BankResult> {
    const { clients, random } = this;
    const calledAt = performance.now();
    const attempts: RawAttempt[] = [];
    for (let left = 1 + random.below(attemptsMax); left > 0; left -= 1) {
      const client = clients[random.below(clients.length)] as WorkloadClient;
      const attempt = await client.request(subject, body, drawTimeoutMs(random, timeoutMs));
      attempts.push(attempt);
      if (attempt.kind === 'answer') break;
      if (UNEXPECTED.includes(attempt.code)) this.violations.add(`${name}: ${attempt.code}`);
      // After a very short timeout, an immediate retry meets the open transaction.
      if (attempt.code !== 'timeout') await sleep(50 + random.below(200));
    }
    const last = attempts.at(-1);
    const reply = last?.kind === 'answer' ? last.body : undefined;
    const status = statusOf(attempts);
    const reads = (reply?.['item'] ? [reply['item']] : reply?.['reads']) as
      | (RecordBody | null)[]
      | undefined;
    this.history.count(reply?.error ? `${name} refused` : name, status);
    return {
      status,
      answer: reply && (reply.error?.code ?? 'accepted'),
      records: reads?.filter((record) => record !== null),
      position: reply?.['position'] as string | undefined,
      calledAt,
      returnedAt: performance.now(),
    };
  }
}
