import { expect, it } from '@jest/globals';
import { partitionWith } from '@metad/state-machine/testing';
import { createTransactingNodes, put, transaction } from '../fixtures/transacting-nodes.js';
import { readGoldenJson } from './released-files.js';

// The golden file holds the requests of a client, their replies, and the calls between the nodes.

function writeRequests() {
  const log = partitionWith();
  const get = (id: string) => ({ command: 'get', data: { kind: 'machine', id } });
  const putUser = (name: string) => ({ command: 'PutUser', data: { name, email: 'a@b' } });
  const request = (step, more = {}) => ({ ...step, commandId: log.freshId(), ...more });
  const first = request(transaction(put('a-1'), get('b-2'), put('b-2'), get('b-2')), {
    meta: { actor: 'ann' },
  });
  return [
    first,
    first,
    request(transaction(put('c-1'), put('d-2')), { dryRun: true }),
    request(transaction(put('c-1'), { ...put('b-2'), expect: { cpu: { gt: 1 } } })),
    request(putUser('ann-2')),
    request(putUser('bob-2')),
    request(transaction(put('e-1'), get('b-2')), { brief: true }),
    request(transaction(put('f-1'), put('g-3'))),
  ];
}

const plan = { kind: 'plan', about: 'A target', key: ['name'] };
const site = {
  kind: 'site',
  about: 'A referrer',
  key: ['name'],
  fields: { plan: { type: 'id' }, domain: { type: 'text', optional: true } },
  references: [{ kind: 'plan', by: ['plan'] }],
  uniqueInNamespace: ['domain'],
};

/** Returns requests that need probes, replace claims, or have the steps and fields of level 5. */
function writeLevel5Requests() {
  const log = partitionWith();
  const step = (command, name, more = {}) => ({ command, data: { name, ...more } });
  const putSite = (name, more = {}) => step('PutSite', name, { plan: 'free-2', ...more });
  const deletePlan = step('DeletePlan', 'free-2');
  const setPlan = (id) => ({
    command: 'SetRecord',
    data: { kind: 'plan', id, data: { name: id } },
  });
  return [
    putSite('a-1'),
    step('PutPlan', 'free-2'),
    { ...putSite('a-1'), dryRun: true },
    putSite('a-1'),
    ...['w', 'x', 'y', 'z'].map((domain) => putSite('b-3', { domain })),
    transaction(putSite('a-1'), { ...putSite('c-2'), knownFields: ['plan'] }),
    deletePlan,
    transaction(step('DeleteSite', 'a-1'), step('DeleteSite', 'c-2'), deletePlan),
    transaction(step('DeleteSite', 'a-1'), { ...step('DeleteSite', 'none-2'), ifExists: true }),
    { command: 'SetRecord', data: { commands: [setPlan('p-1'), setPlan('q-2')] } },
  ].map((request) => ({ ...request, commandId: log.freshId() }));
}

function createLevel4Nodes() {
  const nodes = createTransactingNodes();
  nodes.shared.featureLevel = 4;
  return nodes;
}

function createLevel5Nodes() {
  const nodes = createTransactingNodes((id) => 1 + (parseInt(id.at(-1), 16) % 2));
  Object.assign(nodes.shared, { featureLevel: 5, kinds: partitionWith(plan, site).machine.kinds });
  return nodes;
}

async function run({ send, clock, lost, peerCalls }, requests) {
  // Partition 3 has to ask for the status of its transaction.
  lost.requests.add('resolve@3');
  const replies = [];
  for (const request of requests) {
    const { ms: _ms, message: _message, ...reply } = await send(request);
    replies.push(reply);
  }
  await clock.advance(10_000);
  return { requests, replies, peerCalls };
}

it.each([
  [4, createLevel4Nodes, writeRequests],
  [5, createLevel5Nodes, writeLevel5Requests],
])(
  'exchanges the messages of transactions as at feature level %i',
  async (level, createNodes, write) => {
    const golden = await readGoldenJson('transaction-messages', level, () =>
      run(createNodes(), write()),
    );
    const current = await run(createNodes(), golden.requests);
    // A reply may gain fields, but a node rejects a request that has an unknown one.
    expect(current).toMatchObject(golden);
    const bodiesOf = ({ peerCalls }) => peerCalls.map(({ body }) => body);
    expect(bodiesOf(current)).toEqual(bodiesOf(golden));
  },
);
