import { setTimeout as sleep } from 'node:timers/promises';
import type { Random } from '@metad/foundation';
import type { Operation } from '../check/linearizability.js';
import type { UniqueInput } from '../check/unique-model.js';
import { shuffled } from '../nemesis/plan.js';
import { eventually } from '../process/child.js';
import type { BankClient, Step } from './bank-client.js';
import type { Contest } from './contests.js';

const workers = 2;
const pauseMsMax = 300;
const patienceMs = 120_000;
/** Limits at which a value is replaced by a new one, to keep its linearizability check feasible. */
const operationsPerValueMax = 60;
const unknownsPerValueMax = 4;

type UniqueOperation = Operation<UniqueInput, string>;

const contendersFor = (value: string): string[] => [...'abc'].map((one) => `${value}-${one}`);

/** Records that race for a unique value, hand it over and release it. */
export class UniqueWorkload {
  readonly byValue = new Map<string, UniqueOperation[]>();
  /** The number of races in which one record was accepted and another was rejected. */
  decidedRaces = 0;
  private isRunning = true;
  private workers: Promise<void>[] = [];

  constructor(
    private readonly client: BankClient,
    private readonly random: Random,
    private readonly contest: Contest,
  ) {}

  start(): void {
    this.workers = Array.from({ length: workers }, () => this.work());
  }

  async stop(): Promise<void> {
    this.isRunning = false;
    await Promise.all(this.workers);
  }

  /**
   * Lets a new record try to take each value, which reveals a claim without a record and a record
   * without a claim. Afterwards, every value has one holder. Throws if a key stays locked.
   */
  async takeAll(): Promise<void> {
    const take = async (value: string): Promise<void> => {
      for (const input of [{ kind: 'read' }, { kind: 'take', name: `${value}-last` }] as const) {
        const isAnswered = async () => (await this.perform(value, input)) !== undefined;
        await eventually(`the final ${input.kind} of ${value}`, isAnswered, patienceMs);
      }
    };
    const values = [...this.byValue.keys()];
    while (values.length > 0) await Promise.all(values.splice(0, 16).map(take));
  }

  private async work(): Promise<void> {
    while (this.isRunning) {
      const value = `${this.contest.name}${this.byValue.size}`;
      const operations: UniqueOperation[] = [];
      this.byValue.set(value, operations);
      while (this.isRunning && !isFull(operations)) {
        await this.race(value);
        await sleep(this.random.below(pauseMsMax));
      }
    }
  }

  private async race(value: string): Promise<void> {
    const names = shuffled(this.random, contendersFor(value));
    const answers = await Promise.all(
      names.map((name) => this.perform(value, { kind: 'take', name })),
    );
    const name = names[answers.indexOf('accepted')];
    if (name === undefined) return;
    if (answers.includes('RULE_VIOLATED')) this.decidedRaces += 1;
    const [to = '', rival = ''] = names.filter((other) => other !== name);
    await Promise.all([
      this.perform(
        value,
        this.random.below(3) === 0 ? { kind: 'hand over', name, to } : { kind: 'release', name },
      ),
      this.perform(
        value,
        this.random.below(2) === 0 ? { kind: 'take', name: rival } : { kind: 'read' },
      ),
    ]);
  }

  /** Returns the output in the form of `uniqueModel`, or undefined if there is none. */
  private async perform(value: string, input: UniqueInput): Promise<string | undefined> {
    const result = await this.client.send(
      `${input.kind} ${this.contest.name}`,
      stepsOf(this.contest, value, input),
    );
    const { status, answer, records, calledAt, returnedAt } = result;
    const output = input.kind === 'read' ? records?.map(({ data }) => data['name']).join() : answer;
    const operations = this.byValue.get(value);
    if (output !== undefined) operations?.push({ input, output, calledAt, returnedAt });
    else if (status === 'unknown' && input.kind !== 'read')
      operations?.push({ input, calledAt, returnedAt: Infinity });
    return output;
  }
}

const isFull = (operations: readonly UniqueOperation[]): boolean =>
  operations.length >= operationsPerValueMax ||
  operations.filter(({ output }) => output === undefined).length >= unknownsPerValueMax;

function stepsOf({ put, remove, get }: Contest, value: string, input: UniqueInput): Step[] {
  switch (input.kind) {
    case 'take':
      return put(value, input.name);
    case 'release':
      return [remove(value, input.name)];
    case 'hand over':
      return [remove(value, input.name), ...put(value, input.to)];
    case 'read':
      return contendersFor(value).map((name) => get(value, name));
  }
}
