import type { RecordBody } from '@metad/contract';
import type { Random } from '@metad/foundation';
import { eventually } from '../process/child.js';
import type { Administration } from '../verify/administration.js';
import { BankClient } from './bank-client.js';
import type { History } from './history.js';
import { accountKind, TransferWorkload } from './transfer-workload.js';
import { customerKind, UniqueWorkload } from './unique-workload.js';

const applyMsMax = 120_000;

/** The workloads whose commands span partitions. */
export class Bank {
  /** The accounts as `finish` read them. */
  finalAccounts: readonly RecordBody[] = [];

  private constructor(
    readonly client: BankClient,
    readonly transfers: TransferWorkload,
    readonly logins: UniqueWorkload,
  ) {}

  static async start(
    urls: readonly string[],
    administration: Administration,
    history: History,
    random: Random,
  ): Promise<Bank> {
    for (const written of [accountKind, customerKind]) {
      const apply = (): Promise<object> => administration.ask(0, 'kind', 'apply', { written });
      await eventually(`the kind ${written.kind}`, apply, applyMsMax);
    }
    const client = await BankClient.connect(urls, history, random);
    const bank = new Bank(
      client,
      new TransferWorkload(client, random),
      new UniqueWorkload(client, random),
    );
    await bank.transfers.start();
    bank.logins.start();
    return bank;
  }

  async stop(): Promise<void> {
    await Promise.all([this.transfers.stop(), this.logins.stop()]);
  }

  /** Uses every key once more, after `stop` and after healing. Throws if a key stays locked. */
  async finish(): Promise<void> {
    [this.finalAccounts] = await Promise.all([this.transfers.auditAll(), this.logins.takeAll()]);
  }
}
