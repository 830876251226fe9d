import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import type { MetadClient, SnapshotMessage, WatchMessage } from '@metad/client';
import { createInbox } from '@nats-io/transport-node';
import { eventually } from '../../../fixtures/eventually.js';
import type { Bench } from '../checklist/bench.js';
import { script } from './script.js';
import { clientWay, httpWay, memoryWay, natsWay, proxyWay, type Answer, type Way } from './way.js';

const namespace = 'ways';

/** The replies to the script over one transport, and the tag of that run's records. */
interface Transcript {
  readonly tag: number;
  readonly answers: ReadonlyMap<string, Answer>;
}

/** Masks the values that may differ between transports: tagged ids, positions and times. */
function comparable(answer: unknown, tag: number): unknown {
  const text = JSON.stringify(answer)
    .replaceAll(new RegExp(`\\b(tenant|other|svc|map|table)-${tag}\\b`, 'g'), '$1-N')
    .replaceAll(/0199aaaa-[0-9a-f]{4}-/g, '0199aaaa-NNNN-')
    .replaceAll(/"incarnation":"\w+"/g, '"incarnation":"HISTORY"')
    .replaceAll(/m1\.[0-9a-zA-Z]+\.\d+\.\d+(,\d+\.\d+)*/g, 'POSITION')
    .replaceAll(/\d{4}-\d\d-\d\dT[\d:.]+Z/g, 'TIME')
    .replaceAll(
      /"(fence|version|mapVersion|tableVersion|lagMs|lateMs|index|partition|generation)":[\d.]+/g,
      '"$1":0',
    )
    .replaceAll(/"cursor":"[^"]+"/g, '"cursor":"CURSOR"')
    .replaceAll(/is at version \d+/g, 'is at VERSION')
    .replaceAll(/in partitions? [\d, and]+/g, 'in PARTITIONS');
  return JSON.parse(text) as unknown;
}

const faults = (...fields: string[]): object => ({
  code: 'INVALID_ARGUMENT',
  details: {
    faults: expect.arrayContaining(fields.map((field) => expect.objectContaining({ field }))),
  },
});

/** Expected replies to some steps of the script, according to the contract. */
const ANSWERS: readonly [step: string, answer: object][] = [
  ['PlaceTenant creates', { reply: { outcome: 'applied', version: expect.any(Number) } }],
  ['PlaceTenant repeats the command', { reply: { outcome: 'duplicate' } }],
  ['PlaceTenant reuses its id', { error: { code: 'COMMAND_ID_REUSED', status: 409 } }],
  ['PlaceTenant changes nothing', { reply: { outcome: 'noop' } }],
  ['AssignResource expects a version', { error: { code: 'VERSION_CONFLICT' } }],
  ['AssignResource expects a field', { error: { code: 'PRECONDITION_FAILED' } }],
  ['ClaimOwnership claims', { reply: { outcome: 'applied', fence: expect.any(Number) } }],
  ['ClaimOwnership claims what is owned', { error: { code: 'ALREADY_OWNED' } }],
  ['EvictTenant evicts too early', { error: { code: 'RULE_VIOLATED', status: 422 } }],
  ['AssignResource is late', { error: { code: 'DEADLINE_EXCEEDED', definite: true } }],
  ['PaintFence is not known', { error: { code: 'UNKNOWN_COMMAND', status: 404 } }],
  ['AssignResource lacks fields', { error: { code: 'INVALID_ARGUMENT' } }],
  ['Batch crosses partitions', { error: { code: 'CROSS_PARTITION' } }],
  ['GetTenant looks up', { reply: { item: { data: { cell: 'eu-1', labels: { team: 'é中' } } } } }],
  ['GetTenant finds nothing', { error: { code: 'NOT_FOUND' } }],
  ['GetTenant is of another history', { error: { code: 'INCARNATION_CHANGED', status: 410 } }],
  ['GuessTenant is not known', { error: { code: 'UNKNOWN_QUERY' } }],
  ['AssignResource nests too deep', { error: { code: 'INVALID_ARGUMENT', definite: true } }],
  ['AssignResource has wrong types', { error: faults('data.tenantId', 'data.resourceId') }],
  ['AssignResource is too large', { error: { code: 'TOO_LARGE', status: 413 } }],
  ['AssignResource has control characters', { error: faults('data.resourceId') }],
  ['AssignResource has half a character', { error: faults('data.resourceId') }],
  ['AssignResource names a prototype', { error: faults('data.labels.__proto__') }],
  ['AssignResource has too many labels', { error: faults('data.labels') }],
  ['AssignResource has a list for data', { error: faults('data') }],
  ['ListResources has an unknown parameter', { error: faults('params.colour') }],
  ['ListResources has an unknown consistency', { error: faults('consistency') }],
  ['ListResources has no cursor of ours', { error: faults('cursor') }],
  ['ListResources has a forged cursor', { error: faults('cursor') }],
  ['ListResources asks for too much', { error: faults('limit') }],
  ['ListResources has a number for a position', { error: faults('position') }],
  ['GetResource nests too deep', { error: { code: 'INVALID_ARGUMENT' } }],
  ['GetTenant is too large', { error: { code: 'TOO_LARGE', status: 413 } }],
  ['GetResource looks up owned', { reply: { item: { owner: 'me', data: { node: 'node-b' } } } }],
];

/**
 * Runs the script, retrying transient errors. Returns null if a command that may have taken effect
 * had to be repeated, because that changes the later replies.
 */
async function transcriptOf(way: Way, tag: number): Promise<Transcript | null> {
  const answers = new Map<string, Answer>();
  const before = way.retries?.();
  for (const { what, kind, name, body } of script(tag)) {
    const codeOf = (answer: Answer): unknown => ('error' in answer ? answer.error['code'] : null);
    const answer = await eventually(`${way.name} has an answer to ${name} ${what}`, async () => {
      const each = await way.call(kind, namespace, name, body);
      const mayPass = 'error' in each && each.error['retryable'] === true;
      return (!mayPass || codeOf(each) === 'OUTCOME_UNKNOWN') && each;
    });
    const isResent = 'reply' in answer && answer.reply['resent'] === true;
    if (codeOf(answer) === 'OUTCOME_UNKNOWN' || isResent || way.retries?.() !== before) return null;
    answers.set(`${name} ${what}`, answer);
  }
  return { tag, answers };
}

/** Returns the snapshot and the changes that a watch delivers for the script's resources. */
async function toldOf(client: MetadClient, tag: number): Promise<unknown> {
  const metad = client.in(namespace);
  const tenantId = `tenant-${tag}`;
  const resource = { tenantId, resourceId: 'db-2' };
  const idOf = (step: string): string =>
    `0199aaaa-${tag.toString(16).padStart(4, '0')}-7000-8000-0000000000${step}`;
  const move = (resourceId: string) => ({
    command: 'AssignResource',
    data: { tenantId, resourceId, node: 'node-c' },
  });
  const records: SnapshotMessage[] = [];
  const changes: WatchMessage[] = [];
  const filter = { kind: 'resource', tenantId };
  for await (const message of metad.watch(filter, { from: 'snapshot' })) {
    if (message.event === 'snapshot') records.push(message);
    else changes.push(message);
    if (message.event === 'snapshot-end') {
      await metad.batch([move('db-2'), move('db-3')], { commandId: idOf('f1') });
      await metad.command('ReleaseResource', resource, { commandId: idOf('f2') });
    }
    if (changes.length === 4) break;
  }
  records.sort((a, b) => (a.record.id < b.record.id ? -1 : 1));
  return comparable([records, changes], tag);
}

/**
 * Defines the transport tests. They must run after the list tests, which expect only the sample.
 */
export function waysChapter(bench: () => Bench): void {
  let ways: Way[];
  let transcripts: Transcript[];

  const reference = (step: string): Answer => transcripts[2]?.answers.get(step) as Answer;

  describe('every transport to the service', () => {
    beforeAll(async () => {
      const { cluster, http, ledger } = bench();
      const { broker } = cluster;
      ways = [
        await clientWay(broker, 'leader'),
        await clientWay(broker, 'any'),
        await natsWay(broker, '@nats-io'),
        await natsWay(broker, 'nats 2'),
        proxyWay(broker),
        httpWay(http[1] ?? '', ledger),
        await memoryWay(),
      ];
      let tags = 0;
      transcripts = await Promise.all(
        ways.map((way) =>
          eventually(`a transcript of ${way.name}`, () => transcriptOf(way, (tags += 1))),
        ),
      );
    });
    afterAll(() => Promise.all(ways.map((way) => way.close())));

    it.each(script(0).map(({ name, what }) => `${name} ${what}`))(
      'returns the same reply: %s',
      (step) => {
        const seen = transcripts.map(({ tag, answers }, at) => ({
          way: ways[at]?.name,
          answer: comparable(answers.get(step) as Answer, tag),
        }));
        const expected = seen[2]?.answer;
        expect(seen).toEqual(seen.map(({ way }) => ({ way, answer: expected })));
      },
    );

    it('delivers the same watch messages, if it is the client library', async () => {
      const told = await Promise.all(
        ways.flatMap(({ client }, at) => (client ? [toldOf(client, transcripts[at].tag)] : [])),
      );
      expect(told).toHaveLength(3);
      expect(told).toEqual(told.map(() => told[0]));
    });

    it.each(ANSWERS)('answers as the contract says: %s', (step, expected) => {
      expect(reference(step)).toMatchObject(expected);
    });
  });

  describe('a raw NATS request', () => {
    const body = { params: { tenantId: 't-1' } };

    it.each([
      ['namespace', { ...body, namespace: 'other' }],
      ['query', { ...body, query: 'GetResource' }],
      ['colour', { ...body, colour: 1 }],
    ])(
      'for a query is rejected when its subject does not allow its %s field',
      async (field, request) => {
        const { error } = await bench().wire.ask('query.prod.GetTenant', request);
        expect(error).toMatchObject(faults(field));
      },
    );

    it.each([
      ['namespace', { namespace: 'other' }],
      ['command', { command: 'EvictTenant' }],
      ['colour', { colour: 1 }],
    ])(
      'for a command is rejected when its subject does not allow its %s field',
      async (field, more) => {
        const commandId = '0199aaaa-ffff-7000-8000-000000000001';
        const request = { commandId, data: { tenantId: 'nobody', cell: 'x' }, ...more };
        const { error } = await bench().wire.ask('cmd.prod.PlaceTenant', request);
        expect(error).toMatchObject(faults(field));
      },
    );

    it('gets no reply if its reply subject is not an inbox', async () => {
      const { nats, prefix } = bench().wire;
      const arrived: string[] = [];
      const [inbox, last] = [createInbox(), createInbox()];
      const harmful = [`${prefix}.harm.x`, `$HARM.${prefix}`];
      const subscriptions = [...harmful, inbox, last].map((subject) =>
        nats.subscribe(subject, { callback: () => void arrived.push(subject) }),
      );
      const ask = (reply: string): void =>
        nats.publish(`${prefix}.query.prod.GetTenant`, JSON.stringify(body), { reply });
      for (const reply of [...harmful, inbox]) ask(reply);
      await eventually('the answer that does no harm', () => arrived.length > 0);
      // After these requests, the nodes that received the earlier ones have replied to later ones.
      for (let at = 0; at < 20; at += 1) ask(last);
      await eventually('later answers', () => arrived.filter((to) => to === last).length === 20);
      expect(new Set(arrived)).toEqual(new Set([inbox, last]));
      for (const subscription of subscriptions) subscription.unsubscribe();
    });
  });
}
