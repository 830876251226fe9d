import { randomBytes } from 'node:crypto';
import type { Msg } from '@nats-io/transport-node';
import {
  DEFAULT_API_LIMITS,
  loadKeyHashFunction,
  PartitionMap,
  createNatsSubjectBuilders,
  parseGatheredNamespaces,
} from '@metad/contract';
import { InboxRequester } from '../inbox-requester.js';
import type { Done, PeerAddress, PeerClient } from '../peer.js';
import { benchRecords, namespace, type BenchKind, type BenchRecord } from './records.js';

const requestMsMax = 10_000;
/** Number of tenants. A tenant's records share a partition, so many are needed to use them all. */
export const tenants = 1_024;

export const tenantOf = (record: number): string => `t${record % tenants}`;

/** Number of distinct values of the records' `node` field, by which list queries filter. */
const placesCount = 1_000;
export const nodeNameOfRecord = (record: number): string => `node-${record % placesCount}`;

/**
 * Connects to metad using the public NATS protocol. Like the client library, it computes the
 * partition locally and sends each request directly to the leader. Reads are linearizable.
 */
export async function connectMetad(address: PeerAddress): Promise<PeerClient> {
  await loadKeyHashFunction();
  const requester = await InboxRequester.connect(address.endpoints);
  const { partitions = 8, kind = 'item', namespace: own = namespace } = address.settings ?? {};
  const written = benchRecords[kind as BenchKind];
  const gathered = parseGatheredNamespaces(String(address.settings?.['gathered'] ?? '*'));
  const map = PartitionMap.fromLayout({ partitions: Number(partitions), gathered });
  const isGathered = map.isGathered(String(own));
  const partitionOf = owners(map, kind as BenchKind, String(own));
  const { command, query, partitions: ofTenant } = leadersOf(requester, partitionOf);
  const tenantsUsed = Math.min(Number(address.settings?.['tenants'] ?? tenants), tenants);
  const ids = commandIds();
  const brief = address.settings?.['replies'] === 'brief' ? '"brief":true,' : '';
  const put = (record: number, value: string, done: Done): void => {
    const tenant = record % tenantsUsed;
    const data = written.data(tenantOf(tenant), `r${record}`, nodeNameOfRecord(record), value);
    const body =
      `{"commandId":"${ids()}","namespace":"${own}","command":"${written.put}",` +
      `${brief}"data":${JSON.stringify(data)}}`;
    command[tenant]?.ask(body, done);
  };
  const transact = (records: readonly number[], value: string, done: Done): void => {
    const commands = records.map((record) => ({
      command: written.put,
      data: written.data(
        tenantOf(record % tenantsUsed),
        `r${record}`,
        nodeNameOfRecord(record),
        value,
      ),
      expect: { exists: true },
    }));
    const body =
      `{"commandId":"${ids()}","namespace":"${own}","command":"Transaction",` +
      `${brief}"data":${JSON.stringify({ commands })}}`;
    if (isGathered) return command[0]?.ask(body, done);
    // The leader of the lowest partition coordinates a transaction.
    const home = Math.min(...records.map((record) => ofTenant[record % tenantsUsed] as number));
    command[ofTenant.indexOf(home)]?.askAlone(body, done);
  };
  return {
    insert: put,
    put,
    transact,
    get: (record, done) => {
      const tenant = record % tenantsUsed;
      const body =
        `{"namespace":"${own}","query":"${written.get}","consistency":"linearizable",` +
        `"params":{"tenantId":"${tenantOf(tenant)}","resourceId":"r${record}"}}`;
      query[tenant]?.ask(body, done);
    },
    close: () => requester.close(),
  };
}

/**
 * Sends requests to one partition leader. Like the client library, it batches the requests of one
 * event loop iteration into one message.
 */
class Leader {
  private bodies: string[] = [];
  private asked: Done[] = [];

  constructor(
    private readonly requester: InboxRequester,
    private readonly subject: string,
  ) {}

  ask(body: string, done: Done): void {
    if (this.bodies.length === 0) setImmediate(() => this.send());
    this.bodies.push(body);
    this.asked.push(done);
    if (this.bodies.length === DEFAULT_API_LIMITS.listRequestsMax) this.send();
  }

  /** The client library never puts a transaction of a spread namespace into a batch. */
  askAlone(body: string, done: Done): void {
    this.requester.request(this.subject, body, requestMsMax, (error, message) =>
      done(message === null ? error : (errorsIn(message, 1)[0] ?? null)),
    );
  }

  private send(): void {
    const { bodies, asked } = this;
    if (bodies.length === 0) return; // A full batch was already sent.
    this.bodies = [];
    this.asked = [];
    const text = bodies.length === 1 ? (bodies[0] as string) : `[${bodies.join(',')}]`;
    this.requester.request(this.subject, text, requestMsMax, (error, message) => {
      const errors = message === null ? [] : errorsIn(message, asked.length);
      for (let at = 0; at < asked.length; at += 1) asked[at]?.(errors[at] ?? error);
    });
  }
}

/**
 * Returns the errors in a batch reply by position. Skips parsing if there are none, to save CPU.
 */
function errorsIn(message: Msg, length: number): (Error | null)[] {
  if (message.headers) return Array.from({ length }, () => new Error(message.string()));
  const text = length === 1 ? '' : message.string();
  if (!text.includes('{"error":')) return [];
  const answers = JSON.parse(text) as { error?: object }[];
  return answers.map(({ error }) => (error ? new Error(JSON.stringify(error)) : null));
}

/** Precomputes each tenant's leader, so that no hashing happens during the measurement. */
function leadersOf(
  requester: InboxRequester,
  partitionOf: (tenant: string) => number,
): { command: Leader[]; query: Leader[]; partitions: number[] } {
  const subjects = createNatsSubjectBuilders('metad.v1');
  const owners = Array.from({ length: tenants }, (_, tenant) => partitionOf(`t${tenant}`));
  const leaders = (subjectOf: (partition: number) => string): Leader[] => {
    const all = new Map(owners.map((owner) => [owner, new Leader(requester, subjectOf(owner))]));
    return owners.map((owner) => all.get(owner) as Leader);
  };
  return {
    command: leaders(subjects.leaderCommand),
    query: leaders(subjects.leaderQuery),
    partitions: owners,
  };
}

/** Returns a record's partition if the load's namespace is spread. Requires `loadKeyHashFunction()`. */
export const partitionOfRecord = (record: number, partitions: number): number =>
  owners(PartitionMap.withEqualRanges(partitions), 'item', namespace)(tenantOf(record));

/** Returns the partition of the load's namespace if it is gathered. Requires `loadKeyHashFunction()`. */
export function partitionOfNamespace(partitions: number): number {
  const map = PartitionMap.fromLayout({ partitions, gathered: parseGatheredNamespaces('*') });
  return owners(map, 'item', namespace)(tenantOf(0));
}

/** Returns a function that maps a tenant to the partition that stores its records. */
function owners(map: PartitionMap, kind: BenchKind, namespace: string): (tenant: string) => number {
  const { place } = benchRecords[kind] as BenchRecord;
  return (tenant) => map.partitionOf(place(tenant, namespace), true, namespace);
}

/** Returns a generator of version 7 UUIDs: 48 bits of time, a counter and a fixed random suffix. */
export function commandIds(): () => string {
  const random = randomBytes(8).toString('hex');
  const tail = `8${random.slice(1, 4)}-${random.slice(4, 16)}`;
  let counter = 0;
  let high = Date.now();
  return () => {
    counter += 1;
    if (counter > 0xfff) {
      counter = 0;
      high = Math.max(high + 1, Date.now());
    }
    const time = high.toString(16).padStart(12, '0');
    const middle = counter.toString(16).padStart(3, '0');
    return `${time.slice(0, 8)}-${time.slice(8)}-7${middle}-${tail}`;
  };
}
