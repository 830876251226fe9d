import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseLogPosition, type RecordBody } from '@metad/contract';
import type { Random } from '@metad/foundation';
import type { Json } from '../check/json.js';
import type { ObservedTransaction } from '../check/serializability.js';
import { OPEN_ACCOUNTS } from '../check/verdict.js';
import { shuffled } from '../nemesis/plan.js';
import { eventually } from '../process/child.js';
import type { BankClient, BankResult, Step } from './bank-client.js';

export const accountKind = {
  kind: 'account',
  about: 'A balance, and the id of the command that last wrote the record',
  key: ['name'],
  fields: { balance: { type: 'integer' }, writer: { type: 'text' } },
  commands: {
    BookAmount: {
      input: { amount: { type: 'integer' }, writer: { type: 'text' } },
      set: { balance: 'self.balance + input.amount', writer: 'input.writer' },
      event: 'AmountBooked',
    },
  },
};

/** Money stays within a branch, so an audit needs only some of the partitions. */
const BRANCHES = [...'abcde'].map((branch) => [1, 2, 3, 4].map((at) => `${branch}${at}`));
const openingBalance = 100;
export const bankTotal = BRANCHES.flat().length * openingBalance;

const workers = 4;
const pauseMsMax = 100;
const lookupsPerTransferMax = 12;
const patienceMs = 120_000;

const get = (id: string): Step => ({ command: 'get', data: { kind: 'account', id } });
const patch = (name: string, fields: Json = {}): Step => ({
  command: 'PatchAccount',
  data: { name, ...fields },
});
const book = (name: string, amount: number): Step => ({
  command: 'BookAmount',
  data: { name, amount },
});
const balanceOf = ({ data }: RecordBody): number => Number(data['balance']);
const add = (account: RecordBody, amount: number): Step => ({
  ...patch(account.id, { balance: balanceOf(account) + amount }),
  expect: { version: account.version },
});

/** Clients that move money between accounts, while they also read and write them in other ways. */
export class TransferWorkload {
  readonly transactions: ObservedTransaction[] = [];
  readonly violations: string[] = [];
  /** The numbers of acknowledged transfers whose position names one partition, and several. */
  readonly acknowledged = { inOnePartition: 0, acrossPartitions: 0 };
  /** The number of acknowledged transfers whose balances the replicas have computed. */
  declaredTransfers = 0;
  private isRunning = true;
  private workers: Promise<void>[] = [];

  constructor(
    private readonly client: BankClient,
    private readonly random: Random,
  ) {}

  /** Opens all accounts in one transaction, and starts the clients. */
  async start(): Promise<void> {
    const steps = BRANCHES.flat().map((name) => ({
      command: 'PutAccount',
      data: { name, balance: openingBalance },
      expect: { absent: true },
    }));
    // A rejection means that an earlier attempt has opened the accounts.
    const open = async () => (await this.send(OPEN_ACCOUNTS, steps)).answer;
    await eventually('the accounts to be opened', open, patienceMs);
    this.workers = Array.from({ length: workers }, () => this.work());
  }

  async stop(): Promise<void> {
    this.isRunning = false;
    await Promise.all(this.workers);
  }

  /** Reads all accounts at one instant. Throws if one of them stays locked. */
  auditAll(): Promise<readonly RecordBody[]> {
    return eventually('the final audit', () => this.audit(BRANCHES.flat()), patienceMs);
  }

  private async work(): Promise<void> {
    const { random } = this;
    while (this.isRunning) {
      const branch = shuffled(random, BRANCHES[random.below(BRANCHES.length)] ?? []);
      const [first = '', second = '', third = ''] = branch;
      const choice = random.below(10);
      if (choice === 0) await this.audit(branch);
      else if (choice === 1) await this.send('PatchAccount', [patch(first)]);
      // Only a transaction without preconditions would succeed if it were applied twice.
      else if (choice === 2)
        await this.send('blind transaction', [patch(first), patch(second), get(third)]);
      else if (choice >= 8) await this.transferByCommands(first, second);
      else await this.transfer(branch.slice(0, choice === 3 ? 3 : 2));
      await sleep(random.below(pauseMsMax));
    }
  }

  /** Moves money between the first two accounts, provided that none of the accounts changes. */
  private async transfer(names: readonly string[]): Promise<void> {
    const accounts = (await Promise.all(names.map((name) => this.lookUp(name)))).flat();
    const [from, to, ...others] = accounts;
    if (from === undefined || to === undefined) return;
    const amount = 1 + this.random.below(20);
    const checks = others.map(({ id, version }) => ({
      ...get(id),
      command: 'check',
      expect: { version },
    }));
    const steps = [add(from, -amount), add(to, amount), ...checks];
    let isPending = true;
    const sending = this.send('transfer', steps, accounts).finally(() => (isPending = false));
    // Alternating lookups try to see one account after the transfer, and then the other before it.
    const lookups = this.random.below(3) === 0 ? lookupsPerTransferMax : 0;
    for (let at = 0; at < lookups && isPending; at += 1) await this.lookUp((at % 2 ? to : from).id);
    const { position } = await sending;
    if (!position) return;
    const isAcrossPartitions = parseLogPosition(position).indexes.size > 1;
    this.acknowledged[isAcrossPartitions ? 'acrossPartitions' : 'inOnePartition'] += 1;
  }

  /** Needs no precondition, so a lost update or a second application would change the total or the history. */
  private async transferByCommands(from: string, to: string): Promise<void> {
    const amount = 1 + this.random.below(20);
    const steps = [book(from, -amount), book(to, amount)];
    const { answer } = await this.send('declared transfer', steps);
    if (answer === 'accepted') this.declaredTransfers += 1;
  }

  private async audit(names: readonly string[]): Promise<BankResult['records']> {
    const { records } = await this.send('audit', names.map(get));
    const total = records?.reduce((sum, account) => sum + balanceOf(account), 0);
    if (total !== undefined && total !== names.length * openingBalance)
      this.violations.push(`an audit of ${names.join()} found a total of ${total}`);
    return records;
  }

  private async lookUp(name: string): Promise<readonly RecordBody[]> {
    const result = await this.client.lookUp('read account', 'GetAccount', { name });
    this.record(`lookup ${this.transactions.length}`, result, [], []);
    return result.records ?? [];
  }

  /** `expected` lists the records whose versions are preconditions of the steps. */
  private async send(
    name: string,
    steps: readonly Step[],
    expected: readonly RecordBody[] = [],
  ): Promise<BankResult> {
    const writer = randomUUID();
    const isWrite = ({ data }: Step): boolean => 'name' in data;
    const signed = steps.map((step) =>
      isWrite(step) ? { ...step, data: { ...step.data, writer } } : step,
    );
    const result = await this.client.send(name, signed, writer);
    const writes = steps.filter(isWrite).map(({ data }) => String(data['name']));
    this.record(writer, result, expected, writes);
    return result;
  }

  private record(
    id: string,
    { status, answer, records = [], calledAt, returnedAt }: BankResult,
    expected: readonly RecordBody[],
    writes: readonly string[],
  ): void {
    if (answer === 'NOT_FOUND') this.violations.push(`${id} did not find an account`);
    const reads = [...expected, ...records].map(({ id: key, data }) => ({
      key,
      writer: String(data['writer']),
    }));
    const outcome = status === 'unknown' ? status : answer === 'accepted' ? 'committed' : 'aborted';
    this.transactions.push({ id, outcome, reads, writes, calledAt, returnedAt });
  }
}
