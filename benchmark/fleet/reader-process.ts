/**
 * Runs readers that each have their own connection and keep all placements in a map. The argument is a
 * `ReaderPlan`. When the process receives a number, it replies at once, and replies again with its CPU
 * time in microseconds when every reader has received that many changes.
 */
import { pathToFileURL } from 'node:url';
import { Kvm } from '@nats-io/kv';
import { connect } from '@nats-io/transport-node';
import type * as ClientModule from '@metad/client';
import { watchEtcdPlacements } from '../peers/etcd/placements.js';
import { namespace, placementKind } from '../peers/metad/records.js';

export interface ReaderPlan {
  readonly store: keyof typeof READERS;
  readonly endpoints: readonly string[];
  readonly count: number;
  /** The path of metad's client, and the options of its caches. */
  readonly library?: string;
  readonly options?: { readonly reader: string; readonly maxStaleMs: number };
}

type Reader = (servers: string, onChange: () => void) => Promise<void>;

const READERS: Readonly<Record<'metad' | 'etcd' | 'jetstream' | 'subject', Reader>> = {
  metad: async (servers, onChange) => {
    const { href } = pathToFileURL(plan.library ?? '');
    const { MetadClient } = (await import(href)) as typeof ClientModule;
    const client = await MetadClient.connect({ servers, namespace });
    const cache = client.kind(placementKind).cache({ ...plan.options, onChange });
    await cache.ready();
  },
  etcd: (url, onChange) => watchEtcdPlacements(url, keepInMap(onChange)),
  jetstream: async (servers, onChange) => {
    const bucket = await new Kvm(await connect({ servers })).open(placementKind.kind);
    const entries = await bucket.watch({ include: 'updates' });
    const keep = keepInMap(onChange);
    void (async (): Promise<void> => {
      for await (const entry of entries) keep(entry.key, entry.json());
    })();
  },
  subject: async (servers, onChange) => {
    const connection = await connect({ servers });
    const keep = keepInMap(onChange);
    connection.subscribe(placementKind.kind, {
      callback: (_error, message) => {
        const placement = message.json<{ tenantId: string }>();
        keep(placement.tenantId, placement);
      },
    });
    await connection.flush();
  },
};

function keepInMap(onChange: () => void): (key: string, placement: unknown) => void {
  const placements = new Map<string, unknown>();
  return (key, placement) => {
    placements.set(key, placement);
    onChange();
  };
}

const plan = JSON.parse(process.argv[2] ?? '') as ReaderPlan;
const missing = new Int32Array(plan.count);
let unfinished = 0;
let cpuBefore = process.cpuUsage();

function countChange(reader: number): void {
  missing[reader] = (missing[reader] ?? 0) - 1;
  if (missing[reader] !== 0) return;
  unfinished -= 1;
  if (unfinished > 0) return;
  const { user, system } = process.cpuUsage(cpuBefore);
  process.send?.(user + system);
}

process.once('disconnect', () => process.exit());
process.on('message', (changes: number) => {
  missing.fill(changes);
  unfinished = plan.count;
  cpuBefore = process.cpuUsage();
  process.send?.(0);
});
const unopened = missing.keys();
await Promise.all(
  Array.from({ length: 8 }, async () => {
    for (const at of unopened) {
      const endpoint = plan.endpoints[at % plan.endpoints.length] ?? '';
      await READERS[plan.store](endpoint, () => countChange(at));
    }
  }),
);
process.send?.(0);
