import { createServer, type Server } from 'node:http';
import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { headers } from '@nats-io/transport-node';
import { getPartitionKey, loadKeyHashFunction } from '@metad/contract';
import { SPREAD } from '../../cluster/process/metad-node.js';
import { eventually, patienceMs } from '../../fixtures/eventually.js';
import { FREQUENT_SNAPSHOTS, TestCluster } from '../../fixtures/cluster/test-cluster.js';

// Three real nodes send their spans to a small OTLP receiver that stands in for a collector.

interface Span {
  readonly traceId: string;
  readonly spanId: string;
  readonly parentSpanId?: string;
  readonly name: string;
  readonly startTimeUnixNano: string;
  readonly endTimeUnixNano: string;
  readonly links?: readonly { readonly traceId: string }[];
  readonly status: { readonly code?: number };
  readonly attributes: readonly { key: string; value: Record<string, unknown> }[];
  readonly node: string;
}

interface Export {
  readonly resourceSpans: readonly {
    readonly resource: { readonly attributes: Span['attributes'] };
    readonly scopeSpans: readonly { readonly spans: readonly Span[] }[];
  }[];
}

const spans: Span[] = [];
let receiver: Server;
let cluster: TestCluster;

beforeAll(async () => {
  await loadKeyHashFunction();
  receiver = createServer((request, response) => {
    const chunks: Buffer[] = [];
    request.on('data', (chunk: Buffer) => chunks.push(chunk));
    request.on('end', () => {
      if (request.url === '/v1/traces')
        take(JSON.parse(Buffer.concat(chunks).toString()) as Export);
      response.end('{}');
    });
  }).listen(0, '127.0.0.1');
  await once(receiver, 'listening');
  const { port } = receiver.address() as AddressInfo;
  cluster = await TestCluster.start({
    nodes: 3,
    partitions: 4,
    database: true,
    env: {
      ...SPREAD,
      ...FREQUENT_SNAPSHOTS,
      OTEL_EXPORTER_OTLP_ENDPOINT: `http://127.0.0.1:${port}`,
      // Export more often than the default of every 5 s.
      OTEL_BSP_SCHEDULE_DELAY: '200',
      // Use long timeouts, so that a slow export is not dropped.
      OTEL_BSP_EXPORT_TIMEOUT: String(patienceMs),
      OTEL_EXPORTER_OTLP_TIMEOUT: String(patienceMs),
    },
  });
});

afterAll(async () => {
  await cluster.close();
  receiver.close();
});

function take({ resourceSpans }: Export): void {
  for (const { resource, scopeSpans } of resourceSpans) {
    const node = resource.attributes.find(({ key }) => key === 'service.instance.id');
    const name = String(node?.value['stringValue']);
    for (const scope of scopeSpans) {
      spans.push(...scope.spans.map((span) => ({ ...span, node: name })));
    }
  }
}

const uuid = (): string => crypto.randomUUID();
const traceIdOf = (commandId: string): string => commandId.replaceAll('-', '');
const callerSpan = 'b7ad6b7169203331';

/** Waits until a trace has at least `count` spans, and returns them. */
function spansOf(traceId: string, count: number): Promise<readonly Span[]> {
  return eventually(`${count} spans of ${traceId}`, () => {
    const own = spans.filter((span) => span.traceId === traceId);
    return own.length >= count ? own : null;
  });
}

const namesOf = (own: readonly Span[]): string[] => own.map(({ name }) => name).sort();

interface Sent {
  readonly commandId: string;
  readonly traceId: string;
}

/**
 * Sends new commands until the leader applies one at the first attempt, with no leader change in
 * between. Returns the ids of that command.
 */
function applied(send: (sent: Sent, partition: number) => Promise<unknown>): Promise<Sent> {
  return eventually('a command is applied at once', async () => {
    const sent = { commandId: uuid(), traceId: traceIdOf(uuid()) };
    const partition = await partitionOf();
    const leader = await leaderOf(partition);
    const reply = (await send(sent, partition)) as { outcome?: string };
    return reply.outcome === 'applied' && (await leaderOf(partition)) === leader ? sent : null;
  });
}

const assignment = (commandId: string) => {
  const data = { tenantId: 'acme', resourceId: commandId, node: 'node-a' };
  return { commandId, data };
};

const toLeader = (traceparent: (traceId: string) => string | null) =>
  applied(async ({ commandId, traceId }, partition) => {
    const body = { namespace: 'prod', command: 'AssignResource', ...assignment(commandId) };
    const header = headers();
    const parent = traceparent(traceId);
    if (parent !== null) header.set('traceparent', parent);
    const subject = `${cluster.broker.prefix}.p.${partition}.cmd`;
    const options = { timeout: patienceMs, headers: header };
    return (await cluster.nats.request(subject, JSON.stringify(body), options)).json();
  });

async function leaderOf(partition: number): Promise<string> {
  const all = await cluster.partitions('n1');
  return all.find((one) => one.partition === partition)?.leader ?? '';
}

/** Returns the partition of the test's key. Each of the four owns a quarter of the hash range. */
async function partitionOf(): Promise<number> {
  const point = getPartitionKey('tenants/acme/resources/any');
  return Math.floor((point / 2 ** 31) * 4) + 1;
}

const parentOf = (traceId: string): string => `00-${traceId}-${callerSpan}-01`;

describe('a traced command', () => {
  it("has leader spans in the caller's trace, and the projection span in its own trace", async () => {
    const { commandId, traceId } = await toLeader(parentOf);
    const own = await spansOf(traceId, 4);
    const byName = new Map(own.map((span) => [span.name, span]));
    const parents = own.map(({ name, parentSpanId }): [string, string | undefined] => [
      name,
      own.find(({ spanId }) => spanId === parentSpanId)?.name ?? parentSpanId,
    ]);
    expect(Object.fromEntries(parents)).toEqual({
      receive: callerSpan,
      propose: 'receive',
      commit: 'propose',
      apply: 'propose',
    });
    for (const { startTimeUnixNano, endTimeUnixNano } of own) {
      expect(BigInt(endTimeUnixNano) - BigInt(startTimeUnixNano)).toBeGreaterThanOrEqual(0n);
    }
    expect(byName.get('commit')?.endTimeUnixNano).toBe(byName.get('apply')?.startTimeUnixNano);
    const links = byName.get('receive')?.links?.map((link) => link.traceId);
    expect(links).toEqual([traceIdOf(commandId)]);

    // The nodes share their tables: one of them writes the rows.
    expect(namesOf(await spansOf(traceIdOf(commandId), 1))).toEqual(['project']);
  });

  it('is traced under its command id when the traceparent header is missing or invalid', async () => {
    for (const parent of [null, '00-ffff-zz-01\u00e9']) {
      const { commandId } = await toLeader(() => parent);
      expect(namesOf(await spansOf(traceIdOf(commandId), 5))).toEqual(
        ['apply', 'commit', 'project', 'propose', 'receive'].sort(),
      );
    }
  });

  it("joins the caller's trace over HTTP too", async () => {
    const { traceId } = await applied(async (sent, partition) => {
      const address = cluster.httpOf(await leaderOf(partition));
      const response = await fetch(`${address}/api/v1/commands/prod/AssignResource`, {
        method: 'POST',
        headers: { 'content-type': 'application/json', traceparent: parentOf(sent.traceId) },
        body: JSON.stringify(assignment(sent.commandId)),
      });
      return response.json();
    });
    expect(namesOf(await spansOf(traceId, 4))).toEqual(['apply', 'commit', 'propose', 'receive']);
  });

  it('has an error span when it is rejected', async () => {
    const traceId = traceIdOf(uuid());
    const header = headers();
    header.set('traceparent', parentOf(traceId));
    const subject = `${cluster.broker.prefix}.cmd.prod.AssignResource`;
    await cluster.nats.request(subject, '{}', { timeout: patienceMs, headers: header });
    const [span] = await spansOf(traceId, 1);
    expect(span).toMatchObject({ name: 'receive', status: { code: 2 } });
  });
});
