import pg from 'pg';
import { checkStrictlySerializable } from '../check/serializability.js';
import type { Cluster } from '../topology/cluster.js';
import type { Bank } from '../workload/bank.js';
import { bankTotal } from '../workload/transfer-workload.js';

/** Checks the bank's transactions and tables in every schema. The projections must have caught up. */
export async function checkBank(cluster: Cluster, bank: Bank): Promise<string[]> {
  const client = new pg.Client({ connectionString: cluster.database.url });
  await client.connect();
  try {
    const faults: string[] = [];
    for (const schema of new Set(cluster.nodes.map((_, node) => cluster.schemaOf(node)))) {
      await client.query(`set search_path = ${schema}`);
      const found = [
        ...(await checkTransactions(client, bank)),
        ...(await checkRows(client, bank)),
      ];
      faults.push(...found.map((fault) => `${schema}: ${fault}`));
    }
    return faults;
  } finally {
    await client.end();
  }
}

async function checkTransactions(client: pg.Client, { transfers }: Bank): Promise<string[]> {
  const { rows } = await client.query<[account: string, writers: string[]]>({
    text: `select record_id, array_agg(record ->> 'writer' order by valid_from_index)
      from history where kind = 'account' group by record_id`,
    rowMode: 'array',
  });
  return checkStrictlySerializable(transfers.transactions, new Map(rows));
}

async function checkRows(
  client: pg.Client,
  { finalAccounts, logins, primaries }: Bank,
): Promise<string[]> {
  const expectations = {
    'select sum(balance) from account': [bankTotal],
    'select name, version, balance from account': finalAccounts.map(({ id, version, data }) => [
      id,
      version,
      data['balance'],
    ]),
    'select login from customer': [...logins.byValue.keys()],
    "select vault from server where role = 'primary'": [...primaries.byValue.keys()],
    "select command_id from history where kind = 'account' and command_id::text <> record ->> 'writer'":
      [],
  };
  const format = (rows: readonly unknown[]): string => rows.map(String).sort().join('; ');
  const faults: string[] = [];
  for (const [text, expected] of Object.entries(expectations)) {
    const actual = format((await client.query({ text, rowMode: 'array' })).rows);
    if (actual !== format(expected))
      faults.push(`"${text}" returned [${actual}] instead of [${format(expected)}]`);
  }
  return faults;
}
