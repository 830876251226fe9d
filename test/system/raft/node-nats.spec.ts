import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, describe, it } from '@jest/globals';
import { createNatsSubjectBuilders } from '@metad/contract';
import { asPartitionId, seededRandom } from '@metad/foundation';
import type { NodeName } from '@metad/foundation';
import { NatsTransport, openNodeLog, openSnapshotStore } from '@metad/raft';
import type { Transport } from '@metad/raft';
import type { NatsConnection } from '@nats-io/transport-node';
import { connectTo, openTestBroker, type TestBroker } from '../../fixtures/broker/test-broker.js';
import { patienceMs } from '../../fixtures/eventually.js';
import { testSeed } from '../../fixtures/share.js';
import { RaftCluster } from '../../integration/raft/raft-cluster.js';
import { realTime } from '../../integration/raft/test-time.js';

const p1 = asPartitionId(1);
/** Proposals get a long timeout, because a timed-out proposal cannot safely be repeated. */
const limits = { heartbeatMs: 20, electionMs: 200, proposalTimeoutMs: patienceMs };
const secrets = ['a secret of sixteen or more'];

describe('three nodes, over a real broker, with real disks', () => {
  let broker: TestBroker;
  let cluster: RaftCluster;
  let root: string;
  const connections = new Map<NodeName, NatsConnection>();
  const opened: NatsConnection[] = [];

  async function transport(self: NodeName): Promise<Transport> {
    const connection = await connectTo(broker.url);
    connections.set(self, connection);
    opened.push(connection);
    const { clock } = realTime;
    const random = seededRandom(testSeed + opened.length);
    const subjects = createNatsSubjectBuilders(broker.prefix);
    return new NatsTransport({
      connection,
      clock,
      random,
      self,
      cluster: 'c1',
      subjects,
      secrets,
    });
  }

  const directoryOf = (self: NodeName): string => join(root, self);
  const log = (self: NodeName) =>
    openNodeLog({
      directory: directoryOf(self),
      clock: realTime.clock,
      cluster: 'c1',
      node: self,
      segmentBytes: 1024 * 1024,
    });
  const snapshots = (self: NodeName) => openSnapshotStore({ directory: directoryOf(self) });

  beforeAll(async () => {
    root = mkdtempSync(join(tmpdir(), 'metad-raft-'));
    broker = await openTestBroker();
  });

  afterEach(async () => {
    await cluster.stopAll();
    for (const connection of opened) await connection.close();
  });

  afterAll(async () => {
    await broker.close();
    rmSync(root, { recursive: true, force: true });
  });

  it('elect a leader, replicate, survive its death and let it rejoin', async () => {
    cluster = new RaftCluster({ transport, log, snapshots, time: realTime, limits });
    await cluster.startAll();
    const leader = await cluster.write(p1, 'before');
    await connections.get(leader)?.close();
    await cluster.kill(leader);
    await cluster.write(p1, 'during');
    await cluster.start(leader);
    await cluster.write(p1, 'after');
    await cluster.agreed(p1, ['before', 'during', 'after']);
  });

  it('catch up a lagging node by snapshot, and restart from their own snapshots and logs', async () => {
    rmSync(root, { recursive: true, force: true });
    const few = { ...limits, snapshotEntries: 20, trailingEntries: 5 };
    cluster = new RaftCluster({ transport, log, snapshots, time: realTime, limits: few });
    await cluster.startAll();
    const texts = Array.from({ length: 90 }, (_, at) => `c${at}`);
    for (const text of texts.slice(0, 30)) await cluster.write(p1, text);
    const late = cluster.follower(p1);
    await cluster.kill(late);
    for (const text of texts.slice(30)) await cluster.write(p1, text);
    await cluster.start(late);
    await cluster.agreed(p1, texts);
    await cluster.stopAll();
    await cluster.startAll();
    await cluster.write(p1, 'end');
    await cluster.agreed(p1, [...texts, 'end']);
  });
});
