import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { createToken } from '../../../../src/auth/tokens/create-token.js';
import { SPREAD } from '../../../cluster/process/metad-node.js';
import { FREQUENT_SNAPSHOTS, TestCluster } from '../../../fixtures/cluster/test-cluster.js';
import { TestNode } from '../../../fixtures/cluster/test-node.js';
import { HandWatch } from './hand-watch.js';
import { Ledger } from './ledger.js';
import { writeSample } from './sample.js';
import { Wire } from './wire.js';

/** Fixtures of the conformance tests: a default three-node cluster and a restricted node. */
export interface Bench {
  readonly cluster: TestCluster;
  readonly wire: Wire;
  readonly ledger: Ledger;
  /** HTTP addresses of n1, n2, n3. */
  readonly http: readonly string[];
  /** Position of the last sample write in every partition that the sample touched. */
  readonly written: string;
  readonly narrow: Narrow;
  /** Opened at the start, because the service takes a while to drop a watch that never replies. */
  readonly silent: HandWatch;
  readonly answering: HandWatch;
}

/** A single-node cluster with no database, a tokens file and very low request limits. */
export interface Narrow {
  readonly node: TestNode;
  readonly wire: Wire;
  /** Token with the reader role for namespace `prod`. */
  readonly token: string;
}

export const partitions = 4;
/** Inbox prefix that clients of the restricted node may use for replies. */
export const inboxPrefix = 'suite.inbox';

export async function openBench(): Promise<Bench> {
  const ledger = new Ledger();
  const cluster = await TestCluster.start({
    nodes: 3,
    partitions,
    database: true,
    env: { ...SPREAD, ...FREQUENT_SNAPSHOTS },
  });
  const wire = new Wire(cluster.nats, cluster.broker.prefix, ledger);
  const http = cluster.nodes.map((node) => cluster.httpOf(node));
  const narrow = await openNarrow(cluster, ledger);
  const silent = await new HandWatch(wire, 'w-silence', false).open('now', {});
  const answering = await new HandWatch(wire, 'w-silence').open('now', {});
  const written = await writeSample(wire);
  return { cluster, wire, ledger, http, written, narrow, silent, answering };
}

export async function closeBench({ cluster, narrow }: Bench): Promise<void> {
  await narrow.node.stop();
  await rm(narrow.node.folder, { recursive: true, force: true });
  await cluster.close();
}

async function openNarrow({ broker, nats }: TestCluster, ledger: Ledger): Promise<Narrow> {
  const folder = await mkdtemp(join(tmpdir(), 'metad-narrow-'));
  const { token, entry } = createToken(
    ['--role', 'reader', '--namespace', 'prod', '--name', 'suite'],
    Date.now(),
  );
  await writeFile(join(folder, 'tokens.yaml'), entry);
  const prefix = `${broker.prefix.split('.')[0] ?? ''}.narrow`;
  const node = await TestNode.start(folder, {
    NATS_URL: broker.url,
    METAD_CLUSTER: `${broker.cluster}-narrow`,
    METAD_SUBJECT_PREFIX: prefix,
    METAD_HTTP_TOKENS_FILE: join(folder, 'tokens.yaml'),
    METAD_PARTITION_IN_FLIGHT_MAX: '1',
    METAD_REQUEST_BYTES_MAX: '2048',
    METAD_INBOX_PREFIX: inboxPrefix,
  });
  return { node, wire: new Wire(nats, prefix, ledger), token };
}
