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

/** The workloads whose commands concern several records. */
export class Bank {
  /** The accounts as `finish` read them. */
  finalAccounts: readonly RecordBody[] = [];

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
    for (const written of [accountKind, ...LOGINS.kinds, ...PRIMARIES.kinds]) {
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
    bank.primaries.start();
    return bank;
  }

  async stop(): Promise<void> {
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
}
