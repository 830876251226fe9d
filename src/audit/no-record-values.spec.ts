import { expect, it } from '@jest/globals';
import { invalidFieldError, MetadError } from '@metad/contract';
import { KnownKinds } from '../consensus/state/known-kinds.js';
import { adminOperationToAuditEvent, commandRejectionToAuditEvent } from './audit-event-mappers.js';
import { RecordWriteSummarizer } from './record-write-summarizer.js';

const secret = 'ann@example.com';
const stored = { tenantId: 'acme', cell: secret, tier: 'gold', labels: {} };
const step = (data: unknown, id = 'acme') => ({
  data: { kind: 'tenant', id, data },
  expect: { cell: secret },
});

const summarizer = new RecordWriteSummarizer(new KnownKinds(), {
  execute: async (_namespace, _query, { params }) => {
    if (params.tenantId === 'acme') return { item: { data: stored }, position: '', lagMs: 0 };
    throw new MetadError(params.tenantId === 'new' ? 'NOT_FOUND' : 'NO_LEADER', secret);
  },
});
const summarize = (body: object) => summarizer.summarize({ namespace: 'prod', ...body });

it('names the fields that a write changes, without their values', async () => {
  const meta = { actor: 'bob', reason: 'incident 42' };
  expect(await summarize({ ...step({ ...stored, cell: 'eu' }), meta, dryRun: true })).toEqual({
    namespace: 'prod',
    dryRun: true,
    meta,
    data: { kind: 'tenant', id: 'acme', changed: ['cell'] },
  });
});

it('summarizes each step of a transaction, and counts those beyond its limit', async () => {
  const commands = [step(null), step({ cell: secret }, 'new'), ...Array(33).fill(step({}, 'away'))];
  const { data } = await summarize({ data: { commands } });
  expect(data.commands.slice(0, 3).map((one) => one.data)).toEqual([
    { kind: 'tenant', id: 'acme', changed: ['cell', 'tier', 'labels'], deleted: true },
    { kind: 'tenant', id: 'new', changed: ['cell'] },
    { kind: 'tenant', id: 'away', changed: null },
  ]);
  expect(data.omitted).toBe(3);
});

it.each([
  { email: secret },
  { data: secret },
  { data: { kind: 'tenant', cell: secret, id: { secret } }, meta: { secret } },
  { data: { commands: [secret, { secret }] } },
])('takes no value from the malformed request %j', async (body) => {
  expect(JSON.stringify(await summarize(body))).not.toContain(secret);
});

it.each([
  [
    new MetadError('RULE_VIOLATED', `${secret} is taken`, { rule: 'unique', fields: ['email'] }),
    'RULE_VIOLATED; rule: unique; fields: email',
  ],
  [
    invalidFieldError(`data.labels.${secret}`, 'is too long'),
    'INVALID_ARGUMENT; fields: data.labels',
  ],
  [invalidFieldError(`data.${secret}`, 'is not a known field'), 'INVALID_ARGUMENT; fields: data'],
  [invalidFieldError('', `the body is not JSON: ${secret}`), 'INVALID_ARGUMENT'],
])('describes the error "%s" without its message', (error, text) => {
  const caller = { via: 'nats', actor: null, provedBy: null, body: null, error } as const;
  const rejection = { ...caller, namespace: 'prod', command: 'PutContact' };
  expect(commandRejectionToAuditEvent(rejection).details).toEqual({ message: text });
  const write = { ...caller, noun: 'record', verb: 'set', outcome: error.code };
  expect(adminOperationToAuditEvent(write).details).toEqual({ body: null, reason: text });
  const rebuild = adminOperationToAuditEvent({ ...write, noun: 'read-model', verb: 'rebuild' });
  expect(rebuild.details.reason).toBe(text);
  const other = adminOperationToAuditEvent({ ...write, noun: 'member', verb: 'add' });
  expect(other.details.reason).toBe(error.message);
});
