import { beforeEach, describe, expect, it } from '@jest/globals';
import { MetadError } from '@metad/contract';
import { asLogIndex, asPartitionId, type Clock } from '@metad/foundation';
import { AdminApiBackupSource, type SendAdminRequest } from './admin-api-backup-source.js';

const one = asPartitionId(1);
const entry = { index: 5, term: 1, kind: 'command', data: 'AAE=', change: null };
const about = {
  cluster: 'metad',
  clusterId: 'c',
  incarnation: 'i',
  featureLevel: 2,
  program: '0.1.0',
  members: ['n1', 'n2', 'n3'],
  partitions: [],
};

/** Request handlers of the fake nodes, by node name. */
let nodes: Record<string, (act: string) => object | null>;
let asked: string[];
let now: number;
let cluster: AdminApiBackupSource;

const clock: Clock = {
  now: () => now,
  monotonic: () => now,
  after: (delayMs, callback) => {
    now += delayMs;
    queueMicrotask(callback);
    return () => undefined;
  },
};
const ask: SendAdminRequest = async (node, act, body) => {
  asked.push(`${node} ${act}${'unconfirmed' in body ? ' unconfirmed' : ''}`);
  return (nodes[node === '_any' ? 'n1' : node] ?? (() => null))(act);
};
const holding =
  (node: string, ...entries: object[]) =>
  (act: string) => {
    if (act === 'backup.cluster') return { ...about, node };
    return act === 'log.entries' ? { entries } : { index: 7, time: 1, snapshot: null };
  };

beforeEach(async () => {
  [asked, now] = [[], 0];
  nodes = { n1: holding('n1'), n2: holding('n2', entry), n3: holding('n3') };
  cluster = new AdminApiBackupSource({ ask, clock });
  await cluster.cluster();
});

describe('reading a cluster through the admin API', () => {
  it('fails over when a node is unreachable or is still starting', async () => {
    nodes['n1'] = () => null;
    nodes['n2'] = () => {
      throw new MetadError('NO_LEADER', 'the node is starting');
    };
    await expect(cluster.mark(one)).resolves.toMatchObject({ index: 7 });
    await cluster.mark(one);
    const marks = ['n1', 'n2', 'n3', 'n3'].map((node) => `${node} backup.mark`);
    expect(asked).toEqual(['_any backup.cluster', ...marks]);
  });

  it('reads entries from any node that has them', async () => {
    const found = await cluster.entries(one, asLogIndex(5));
    expect(found).toEqual([{ ...entry, data: Buffer.of(0, 1) }]);
    nodes['n2'] = holding('n2');
    await expect(cluster.entries(one, asLogIndex(5))).resolves.toEqual([]);
  });

  it('does not wait for an unresponsive node if the horizon has passed the entries', async () => {
    const trimmed = { index: 7, time: 1, snapshot: null, horizon: 5 };
    nodes['n1'] = (act) => (act === 'backup.mark' ? trimmed : { entries: [] });
    nodes['n2'] = () => null;
    await expect(cluster.entries(one, asLogIndex(5))).resolves.toEqual([]);
    await expect(cluster.entries(one, asLogIndex(6))).rejects.toThrow(/n2 does not respond/);
  });

  it('does not treat entries as lost while an unresponsive node may have them', async () => {
    nodes['n2'] = () => null;
    await expect(cluster.entries(one, asLogIndex(5))).rejects.toMatchObject({
      code: 'BACKUP_INCOMPLETE',
      message:
        'node n2 does not respond, and no other node has the log entries of partition 1 starting at index 5',
    });
    expect(now).toBeGreaterThan(60_000);
  });

  it('takes uncommitted entries from the chosen survivor only', async () => {
    const survivors = new Map([
      [0, 'n1'],
      [1, 'n3'],
    ]);
    cluster = new AdminApiBackupSource({ ask, clock, survivors });
    await cluster.cluster();
    asked = [];
    await expect(cluster.entries(one, asLogIndex(5))).resolves.toHaveLength(1); // Archived on n2.
    asked = [];
    nodes['n1'] = () => null; // Its log ends earlier, and no node can confirm later entries.
    nodes['n2'] = () => null;
    await expect(cluster.entries(one, asLogIndex(5))).resolves.toEqual([]);
    expect(asked).toEqual(['n3 log.entries unconfirmed', 'n1 log.entries', 'n2 log.entries']);
    nodes['n3'] = () => null;
    await expect(cluster.entries(one, asLogIndex(5))).rejects.toThrow('does not respond');
  });

  it('reads a placed partition from its replicas, and follows a move', async () => {
    const location = { node: 'n3', replicas: ['n3', 'n4'] };
    nodes['n1'] = () => ({ index: 7, time: 1, snapshot: null, ...location });
    nodes['n2'] = () => null;
    nodes['n3'] = (act) => (act === 'backup.chunks' ? { chunks: ['AAE='] } : { entries: [] });
    nodes['n4'] = holding('n4');
    await cluster.mark(one);
    await expect(cluster.chunks(one, asLogIndex(4), 0)).resolves.toHaveLength(1);
    await expect(cluster.entries(one, asLogIndex(5))).resolves.toEqual([]);
    expect(asked.filter((request) => request.startsWith('n2'))).toEqual([]);
    location.replicas = ['n3', 'n5'];
    nodes['n5'] = holding('n5', entry);
    await expect(cluster.entries(one, asLogIndex(5))).resolves.toHaveLength(1);
  });

  it('fails immediately on an error that every node would return', async () => {
    nodes['n1'] = () => {
      throw new MetadError('FORBIDDEN', 'operators only');
    };
    await expect(cluster.mark(one)).rejects.toThrow('operators only');
  });
});
