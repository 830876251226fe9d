/** The interfaces that a Node program can use, each with its default options. */
import 'reflect-metadata';
import { Agent, request } from 'node:http';
import { Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { CommandBus, CqrsModule, QueryBus } from '@nestjs/cqrs';
import { ClientProxyFactory, Transport } from '@nestjs/microservices';
import { firstValueFrom } from 'rxjs';
import { MetadClient, uuidV7 } from '@metad/client';
import { commandsOf, MetadataCqrsModule, queriesOf, Transaction } from '@metad/client/cqrs';
import { MetadataClientModule } from '@metad/client/nest';
import { pageItems as limit, type Endpoints, type Move } from './workload.js';

/** Each method resolves with the reply. */
export interface Calls {
  lookup(tenant: string): Promise<unknown>;
  list(cell: string): Promise<unknown>;
  write(move: Move): Promise<unknown>;
  transaction(moves: readonly Move[]): Promise<unknown>;
}

const namespace = 'prod';

/** The part of the output of `metactl kind types` from which the buses' classes are made. */
const PLACEMENT = {
  kind: 'placement',
  about: 'The cell that hosts a tenant',
  key: ['tenant'],
  partitionKey: 'kinds/placement/{namespace}/{tenant}',
  fields: { cell: { type: 'id' }, size: { type: 'integer', min: 1 } },
  commands: { MoveTenant: 'rule' },
  declaredCommands: {
    MoveTenant: {
      effect: 'update',
      input: { to: { type: 'id' } },
      set: { cell: 'input.to' },
      event: 'TenantMoved',
    },
  },
  events: {},
  references: [{ kind: 'cell', by: ['cell'] }],
} as const;

const stepsOf = (moves: readonly Move[]) => moves.map((data) => ({ command: 'MoveTenant', data }));

async function connectClient({ natsUrl }: Endpoints): Promise<Calls> {
  const metad = await MetadClient.connect({ servers: natsUrl, namespace });
  return {
    lookup: (tenant) => metad.query('GetPlacement', { tenant }),
    list: (cell) => metad.query('ListPlacements', { cell }, { limit }),
    write: (move) => metad.command('MoveTenant', move),
    transaction: (moves) => metad.transaction(stepsOf(moves)),
  };
}

async function connectBuses({ natsUrl }: Endpoints): Promise<Calls> {
  @Module({
    imports: [
      CqrsModule.forRoot(),
      MetadataClientModule.forRoot({ servers: natsUrl, namespace }),
      MetadataCqrsModule.forRoot({ kinds: [PLACEMENT] }),
    ],
  })
  class Application {}
  const application = await NestFactory.createApplicationContext(Application, { logger: false });
  const [commands, queries] = [application.get(CommandBus), application.get(QueryBus)];
  const { MoveTenant } = commandsOf(PLACEMENT);
  const { GetPlacement, ListPlacements } = queriesOf(PLACEMENT);
  return {
    lookup: (tenant) => queries.execute(new GetPlacement({ tenant })),
    list: (cell) => queries.execute(new ListPlacements({ cell }, { limit })),
    write: (move) => commands.execute(new MoveTenant(move)),
    transaction: (moves) => commands.execute(new Transaction(stepsOf(moves))),
  };
}

type Send = (name: string, body: object) => Promise<unknown>;

/** Builds the bodies of the protocol, for the interfaces that have no library. */
function protocolCalls(query: Send, send: Send): Calls {
  const command: Send = (name, data) => send(name, { commandId: uuidV7(Date.now()), data });
  return {
    lookup: (tenant) => query('GetPlacement', { params: { tenant } }),
    list: (cell) => query('ListPlacements', { params: { cell }, limit }),
    write: (move) => command('MoveTenant', move),
    transaction: (moves) => command('Transaction', { commands: stepsOf(moves) }),
  };
}

async function connectProxy({ natsUrl }: Endpoints): Promise<Calls> {
  const options = { servers: [natsUrl], inboxPrefix: `_INBOX.${namespace}` };
  const proxy = ClientProxyFactory.create({ transport: Transport.NATS, options });
  await proxy.connect();
  const sendTo =
    (purpose: string): Send =>
    (name, body) =>
      firstValueFrom(proxy.send(`metad.v1.${purpose}.${namespace}.${name}`, body));
  return protocolCalls(sendTo('query'), sendTo('cmd'));
}

type Post = (url: string, body: string) => Promise<unknown>;
const headers = { 'content-type': 'application/json' };

/** The requests go to the nodes in turn, as they do behind a load balancer. */
function connectHttp({ httpUrls }: Endpoints, post: Post): Calls {
  let turn = 0;
  const sendTo =
    (route: string): Send =>
    (name, body) => {
      turn = (turn + 1) % httpUrls.length;
      return post(`${httpUrls[turn]}/api/v1/${route}/${namespace}/${name}`, JSON.stringify(body));
    };
  return protocolCalls(sendTo('queries'), sendTo('commands'));
}

const postWithFetch: Post = async (url, body) =>
  (await fetch(url, { method: 'POST', headers, body })).json();

const agent = new Agent({ keepAlive: true });

const postWithAgent: Post = async (url, body) => {
  const text = await new Promise<string>((resolve, reject) => {
    const sent = request(url, { method: 'POST', headers, agent }, (response) => {
      let received = '';
      response.setEncoding('utf8').on('data', (chunk: string) => (received += chunk));
      response.on('end', () => resolve(received)).on('error', reject);
    });
    sent.on('error', reject).end(body);
  });
  return JSON.parse(text) as unknown;
};

export const NODE_INTERFACES = {
  client: connectClient,
  buses: connectBuses,
  proxy: connectProxy,
  fetch: (endpoints) => connectHttp(endpoints, postWithFetch),
  http: (endpoints) => connectHttp(endpoints, postWithAgent),
} satisfies Record<string, (endpoints: Endpoints) => Calls | Promise<Calls>>;

export type NodeInterface = keyof typeof NODE_INTERFACES;
