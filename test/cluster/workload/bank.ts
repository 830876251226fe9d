import { setTimeout as sleep } from 'node:timers/promises';
import type { RecordBody } from '@metad/contract';
import type { Random } from '@metad/foundation';
import { eventually } from '../process/child.js';
import type { Administration } from '../verify/administration.js';
import { BankClient } from './bank-client.js';
import { LOGINS, PRIMARIES } from './contests.js';
import type { History } from './history.js';
import { accountKind, TransferWorkload } from './transfer-workload.js';
import { UniqueWorkload } from './unique-workload.js';

const applyMsMax = 120_000;
const applyRetryMs = 500;

/** The workloads whose commands concern several records. */
export class Bank {
  /** The accounts as `finish` read them. */
  finalAccounts: readonly RecordBody[] = [];
  private isStopped = false;
  private startingPrimaries: Promise<void> = Promise.resolve();

  private constructor(
    readonly client: BankClient,
    readonly transfers: TransferWorkload,
    readonly logins: UniqueWorkload,
    readonly primaries: UniqueWorkload,
  ) {}

  static async start(
    urls: readonly string[],
    administration: Administration,
    history: History,
    random: Random,
  ): Promise<Bank> {
    for (const written of [accountKind, ...LOGINS.kinds]) {
      const apply = (): Promise<object> => administration.ask(0, 'kind', 'apply', { written });
      await eventually(`the kind ${written.kind}`, apply, applyMsMax);
    }
    const client = await BankClient.connect(urls, history, random);
    const bank = new Bank(
      client,
      new TransferWorkload(client, random),
      new UniqueWorkload(client, random, LOGINS),
      new UniqueWorkload(client, random, PRIMARIES),
    );
    await bank.transfers.start();
    bank.logins.start();
    bank.startingPrimaries = bank.startPrimaries(administration, urls.length);
    return bank;
  }

  async stop(): Promise<void> {
    this.isStopped = true;
    await this.startingPrimaries;
    await Promise.all([this.transfers.stop(), this.logins.stop(), this.primaries.stop()]);
  }

  /** Uses every key once more, after `stop` and after healing. Throws if a key stays locked. */
  async finish(): Promise<void> {
    [this.finalAccounts] = await Promise.all([
      this.transfers.auditAll(),
      this.logins.takeAll(),
      this.primaries.takeAll(),
    ]);
  }

  /** Applies the kinds during the faults, through one node after another, as soon as the feature level allows them. */
  private async startPrimaries(administration: Administration, nodes: number): Promise<void> {
    for (let attempt = 0; !this.isStopped; attempt += 1) {
      try {
        for (const written of PRIMARIES.kinds)
          await administration.ask(attempt % nodes, 'kind', 'apply', { written });
        return this.primaries.start();
      } catch {
        await sleep(applyRetryMs);
      }
    }
  }
}
