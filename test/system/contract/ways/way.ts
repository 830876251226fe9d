import { ClientNats } from '@nestjs/microservices';
import { MetadClient, MetadError, type CommandOptions } from '@metad/client';
import { MemoryMetad } from '@metad/client/testing';
import { connect as connectNew } from '@nats-io/transport-node';
import { connect as connectOld } from 'nats';
import { firstValueFrom } from 'rxjs';
import { patienceMs } from '../../../fixtures/eventually.js';
import type { Ledger } from '../checklist/ledger.js';

export type Body = Readonly<Record<string, unknown>>;

/** A successful reply, or the `error` field of an error body. */
export type Answer = { readonly reply: Body } | { readonly error: Body };

/** One transport to the service. The tests send the same calls through each transport. */
export interface Way {
  readonly name: string;
  call(kind: 'command' | 'query', namespace: string, name: string, body: Body): Promise<Answer>;
  /** Set if the transport is the client library. */
  readonly client?: MetadClient;
  /** Number of automatic retries so far. Absent if the transport never retries. */
  retries?(): number;
  /** Advances the clock of the test double. Absent if time passes by itself. */
  advance?(ms: number): Promise<void>;
  close(): Promise<void>;
}

/** Broker URL and subject prefix of the service. */
export interface Place {
  readonly url: string;
  readonly prefix: string;
}

type CommandBody = Body & { readonly data: Body; readonly deadline?: string };

const answerOf = (body: Body): Answer =>
  body['error'] === undefined ? { reply: body } : { error: body['error'] as Body };

const subjectOf = (prefix: string, kind: string, namespace: string, name: string): string =>
  `${prefix}.${kind === 'command' ? 'cmd' : 'query'}.${namespace}.${name}`;

/** Calls through the client library, either directly to leaders or through any node. */
export async function clientWay(
  { url: servers, prefix: subjectPrefix }: Place,
  routing: 'leader' | 'any',
): Promise<Way> {
  const options = { servers, subjectPrefix, namespace: 'prod', timeoutMs: patienceMs, routing };
  return through(`client, routing ${routing}`, await MetadClient.connect(options));
}

/** Calls the in-memory test double for applications instead of a real service. */
export async function memoryWay(kinds: readonly Body[] = []): Promise<Way> {
  const memory = new MemoryMetad({ kinds, gathered: 'none', strictBatches: false });
  const way = through('the double in memory', await memory.client('prod'));
  return { ...way, advance: (ms) => memory.advance(ms) };
}

function through(name: string, client: MetadClient): Way {
  return {
    name,
    client,
    call: async (kind, namespace, name, body) => {
      const target = client.in(namespace);
      try {
        if (kind === 'query') {
          const { params = {}, ...options } = body as Body & { params?: Body };
          return { reply: { ...(await target.query(name, params, options)) } };
        }
        const { data, deadline, ...options } = body as CommandBody;
        const wanted = deadline === undefined ? {} : { deadline: new Date(deadline) };
        const all = { ...options, ...wanted } as CommandOptions;
        return { reply: { ...(await target.command(name, data, all)) } };
      } catch (error) {
        if (error instanceof MetadError) return { error: { ...error.toBody().error } };
        throw error;
      }
    },
    retries: () => client.statistics().retries,
    close: () => client.close(),
  };
}

/** Sends raw requests with the current or the previous NATS client library. */
export async function natsWay(
  { url, prefix }: Place,
  library: 'nats 2' | '@nats-io',
): Promise<Way> {
  const open = library === 'nats 2' ? connectOld : connectNew;
  const connection = await open({ servers: url });
  return {
    name: `bare request, ${library}`,
    call: async (kind, namespace, name, body) => {
      const subject = subjectOf(prefix, kind, namespace, name);
      const options = { timeout: patienceMs };
      const message = await connection.request(subject, JSON.stringify(body), options);
      const answer = answerOf(message.json());
      const status = message.headers?.get('Nats-Service-Error-Code') ?? '';
      const expected = 'error' in answer ? String(answer.error['status']) : '';
      if (status !== expected) throw new Error(`header says ${status}, body says ${expected}`);
      return answer;
    },
    close: () => connection.close(),
  };
}

/** Calls through Nest's ClientProxy, which wraps every request in its own packet. */
export function proxyWay({ url, prefix }: Place): Way {
  const proxy = new ClientNats({ servers: [url] });
  return {
    name: 'Nest ClientProxy',
    call: async (kind, namespace, name, body) => {
      try {
        const sent = proxy.send<Body>(subjectOf(prefix, kind, namespace, name), body);
        return { reply: await firstValueFrom(sent) };
      } catch (error) {
        if (error instanceof Error) throw error;
        return { error: error as Body };
      }
    },
    close: () => proxy.close(),
  };
}

export function httpWay(url: string, ledger?: Ledger): Way {
  return {
    name: 'HTTP',
    call: async (kind, namespace, name, body) => {
      const route = `${kind === 'command' ? 'commands' : 'queries'}/${namespace}/${name}`;
      const response = await fetch(`${url}/api/v1/${route}`, {
        method: 'POST',
        headers: { 'content-type': 'application/json' },
        body: JSON.stringify(body),
      });
      const reply = (await response.json()) as Body;
      ledger?.exchanges.push({ route, request: body, reply });
      const answer = answerOf(reply);
      const expected = 'error' in answer ? answer.error['status'] : 200;
      if (response.status !== expected) {
        throw new Error(`status is ${response.status}, body says ${String(expected)}`);
      }
      return answer;
    },
    close: async () => undefined,
  };
}
