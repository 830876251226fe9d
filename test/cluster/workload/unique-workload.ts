import { setTimeout as sleep } from 'node:timers/promises';
import type { Random } from '@metad/foundation';
import type { Operation } from '../check/linearizability.js';
import type { UniqueInput } from '../check/unique-model.js';
import { shuffled } from '../nemesis/plan.js';
import { eventually } from '../process/child.js';
import type { BankClient, Step } from './bank-client.js';

export const customerKind = {
  kind: 'customer',
  about: 'The holder of a unique login',
  key: ['name'],
  fields: { login: { type: 'text' } },
  uniqueInNamespace: ['login'],
};

const workers = 2;
const pauseMsMax = 300;
const patienceMs = 120_000;
/** Limits at which a login is replaced by a new one, to keep its linearizability check feasible. */
const operationsPerLoginMax = 60;
const unknownsPerLoginMax = 4;

type UniqueOperation = Operation<UniqueInput, string>;

const contendersFor = (login: string): string[] => [...'abc'].map((one) => `${login}-${one}`);

/** Customers with different partition keys that race for a login, hand it over and release it. */
export class UniqueWorkload {
  readonly byLogin = new Map<string, UniqueOperation[]>();
  /** The number of races in which one customer was accepted and another was rejected. */
  decidedRaces = 0;
  private isRunning = true;
  private workers: Promise<void>[] = [];

  constructor(
    private readonly client: BankClient,
    private readonly random: Random,
  ) {}

  start(): void {
    this.workers = Array.from({ length: workers }, () => this.work());
  }

  async stop(): Promise<void> {
    this.isRunning = false;
    await Promise.all(this.workers);
  }

  /**
   * Lets a new customer try to take each login, which reveals a claim without a record and a record
   * without a claim. Afterwards, every login has one holder. Throws if a key stays locked.
   */
  async takeAll(): Promise<void> {
    const take = async (login: string): Promise<void> => {
      for (const input of [{ kind: 'read' }, { kind: 'take', name: `${login}-last` }] as const) {
        const isAnswered = async () => (await this.perform(login, input)) !== undefined;
        await eventually(`the final ${input.kind} of ${login}`, isAnswered, patienceMs);
      }
    };
    const logins = [...this.byLogin.keys()];
    while (logins.length > 0) await Promise.all(logins.splice(0, 16).map(take));
  }

  private async work(): Promise<void> {
    while (this.isRunning) {
      const login = `login${this.byLogin.size}`;
      const operations: UniqueOperation[] = [];
      this.byLogin.set(login, operations);
      while (this.isRunning && !isFull(operations)) {
        await this.race(login);
        await sleep(this.random.below(pauseMsMax));
      }
    }
  }

  private async race(login: string): Promise<void> {
    const names = shuffled(this.random, contendersFor(login));
    const answers = await Promise.all(
      names.map((name) => this.perform(login, { kind: 'take', name })),
    );
    const name = names[answers.indexOf('accepted')];
    if (name === undefined) return;
    if (answers.includes('RULE_VIOLATED')) this.decidedRaces += 1;
    const [to = '', rival = ''] = names.filter((other) => other !== name);
    await Promise.all([
      this.perform(
        login,
        this.random.below(3) === 0 ? { kind: 'hand over', name, to } : { kind: 'release', name },
      ),
      this.perform(
        login,
        this.random.below(2) === 0 ? { kind: 'take', name: rival } : { kind: 'read' },
      ),
    ]);
  }

  /** Returns the output in the form of `uniqueModel`, or undefined if there is none. */
  private async perform(login: string, input: UniqueInput): Promise<string | undefined> {
    const result = await this.client.send(`${input.kind} login`, stepsOf(login, input));
    const { status, answer, records, calledAt, returnedAt } = result;
    const output = input.kind === 'read' ? records?.map(({ id }) => id).join() : answer;
    const operations = this.byLogin.get(login);
    if (output !== undefined) operations?.push({ input, output, calledAt, returnedAt });
    else if (status === 'unknown' && input.kind !== 'read')
      operations?.push({ input, calledAt, returnedAt: Infinity });
    return output;
  }
}

const isFull = (operations: readonly UniqueOperation[]): boolean =>
  operations.length >= operationsPerLoginMax ||
  operations.filter(({ output }) => output === undefined).length >= unknownsPerLoginMax;

function stepsOf(login: string, input: UniqueInput): Step[] {
  const put = (name: string): Step => ({ command: 'PutCustomer', data: { name, login } });
  const remove = (name: string): Step => ({ command: 'DeleteCustomer', data: { name } });
  switch (input.kind) {
    case 'take':
      return [put(input.name)];
    case 'release':
      return [remove(input.name)];
    case 'hand over':
      return [remove(input.name), put(input.to)];
    case 'read':
      return contendersFor(login).map((id) => ({ command: 'get', data: { kind: 'customer', id } }));
  }
}
