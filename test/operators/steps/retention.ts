import assert from 'node:assert/strict';
import type { EraseReply, RetentionCheckReply, TrimReply } from '@metad/contract';
import { Rejection, tolerate } from '../deployment.js';
import { KEYS, recordsOf, splitKey, type Change } from '../model.js';
import type { Step, World } from '../step.js';
import { deleteRecord } from './records.js';

export const RETENTION_STEPS: readonly Step[] = [
  { name: 'trim', lane: 'state', weight: 3, choices: ['all', 'half'], run: trim },
  {
    name: 'erase',
    lane: 'state',
    weight: 3,
    choices: [...KEYS, 'staging'],
    run: (world, target) => erase(world, target, { now: false }),
  },
  {
    name: 'erase-now',
    lane: 'state',
    weight: 2,
    choices: [...KEYS, 'staging'],
    run: (world, target) => erase(world, target, { now: true }),
  },
  {
    name: 'erase-misspelled',
    lane: 'state',
    weight: 1,
    run: ({ deployment }) =>
      assert.rejects(
        deployment.admin('record.erase', { namespace: 'stagign', now: true }),
        Rejection,
      ),
  },
];

async function trim(world: World, extent: string): Promise<void> {
  const { deployment, model } = world;
  const trimmed = await model.update(async ({ changes }) => {
    const kept = changes.filter(({ history }) => history === 'kept');
    const spared = extent === 'half' ? kept.slice(Math.ceil(kept.length / 2)) : [];
    const before = spared[0] ? new Date(spared[0].sentAt - 2).toISOString() : 'now';
    // A restored log may begin with a snapshot, in which no time can be found. The restore appends
    // an entry to every log, so every later time must be found.
    const mayPrecedeLog = before !== 'now' && Date.parse(before) <= model.restoredAt;
    // As in metactl, a dry run limits the trim. A request that arrives late then removes no more.
    const plan = await deployment.until('the trim is planned', () =>
      deployment
        .admin<TrimReply>('retention.trim', { before, dryRun: true })
        .catch(tolerate(...(mayPrecedeLog ? ['POSITION_COMPACTED'] : []))),
    );
    if (plan === null) return null;
    const upTo = plan.items.map(({ partition, horizon }) => ({ partition, horizon }));
    const reply = await deployment.until('the trim is accepted', () =>
      deployment.admin<TrimReply>('retention.trim', { before, upTo }),
    );
    for (const { partition, horizon } of reply.items) {
      markTrimmed(changes.filter((one) => one.partition === partition && one.index <= horizon));
    }
    const lost = spared.filter(({ history }) => history !== 'kept');
    assert(lost.length === 0, `the trim before ${before} removed ${JSON.stringify(lost)}`);
    return reply;
  });
  if (trimmed !== null) await untilRemoved(world, trimmed.targets);
}

/** Deletes and erases a record or a namespace, and waits until the erasure is complete. */
async function erase(world: World, target: string, { now }: { now: boolean }): Promise<void> {
  const { deployment, model } = world;
  const { namespace, name } = splitKey(target);
  const keys = KEYS.filter((key) => key === target || key.startsWith(`${target}/`));
  const existing = keys.filter((key) => key in recordsOf(model.state));
  for (const key of existing.length > 0 ? existing : keys) await deleteRecord(world, key);

  const { targets } = await model.update(async ({ changes, erasedValues }) => {
    const request = { namespace, ...(name && { kind: 'note', id: name }), now };
    // During an outage, the cluster may be unable to confirm that the target existed.
    const reply = await deployment.until('the erasure is accepted', () =>
      deployment.admin<EraseReply>('record.erase', request),
    );
    const erased = changes.filter(({ key }) => keys.includes(key));
    for (const change of erased) change.history = 'erased';
    for (const [value, key] of model.keysByValue) if (keys.includes(key)) erasedValues.push(value);
    // The erasure of one record must not trim any partition but its own.
    const partitions = (name ? erased : reply.trimmed).map(({ partition }) => partition);
    if (now) markTrimmed(changes.filter(({ partition }) => partitions.includes(partition)));
    return reply;
  });
  await untilRemoved(world, targets);
}

function untilRemoved({ deployment }: World, targets: TrimReply['targets']): Promise<void> {
  return deployment.until('the removal is complete, or a held job delays it', async () => {
    const check = await deployment.admin<RetentionCheckReply>('retention.check', { targets });
    if (check.done) return;
    const jobs = await deployment.unfinishedJobs();
    const isDelayed = jobs.some(({ jobId }) => deployment.heldJobs.has(jobId));
    assert(isDelayed, JSON.stringify(check));
  });
}

function markTrimmed(changes: readonly Change[]): void {
  for (const change of changes) if (change.history !== 'erased') change.history = 'trimmed';
}
