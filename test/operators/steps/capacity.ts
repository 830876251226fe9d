import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { isRuleViolation } from '@metad/client';
import {
  CAPACITY_NAMESPACE,
  freeCpuOf,
  INITIAL_CPU,
  MACHINES,
  parseId,
  RESERVATIONS,
} from '../capacity.js';
import type { Step, World } from '../step.js';

const KINDS = [
  {
    kind: 'machine',
    about: 'A machine and its capacity',
    key: ['machine'],
    fields: { cpu: { type: 'integer', min: 0 }, freeCpu: { type: 'integer', remainderOf: 'cpu' } },
  },
  {
    kind: 'reservation',
    about: 'Capacity that is held on a machine',
    key: ['machine', 'name'],
    parent: { kind: 'machine', by: ['machine'], required: true },
    fields: { cpu: { type: 'integer', min: 0, consumes: 'freeCpu' } },
  },
];

const assignments = (ids: string[], amounts: number[]): string[] =>
  ids.flatMap((id) => amounts.map((cpu) => `${id}=${cpu}`));

/** Steps such as `reserve:m1/b=2`, `release:m1/b` and `resize:m1=9`. Some amounts do not fit. */
export const CAPACITY_STEPS: readonly Step[] = [
  {
    name: 'reserve',
    lane: 'state',
    weight: 2,
    choices: assignments(RESERVATIONS, [1, 2, 5]),
    run: setCpu,
  },
  { name: 'release', lane: 'state', weight: 1, choices: RESERVATIONS, run: release },
  {
    name: 'resize',
    lane: 'state',
    weight: 1,
    choices: assignments(MACHINES, [2, 5, 9]),
    run: setCpu,
  },
];

/** Creates the kinds and the records with which the model begins. */
export async function setUpCapacity(world: World): Promise<void> {
  const { deployment } = world;
  for (const written of KINDS) {
    await deployment.until('the kind is applied', () =>
      deployment.admin('kind.apply', { written }),
    );
  }
  for (const [id, cpu] of Object.entries(INITIAL_CPU)) await send(world, 'Put', id, { cpu });
}

async function setCpu(world: World, assignment: string): Promise<void> {
  const [id, amount] = assignment.split('=');
  const cpu = Number(amount);
  const after = { ...world.model.state.cpu, [id]: cpu };
  if (freeCpuOf(after, parseId(id).key.machine) < 0) {
    return send(world, 'Put', id, { cpu }, 'rejected');
  }
  await world.model.update(async (state) => {
    await send(world, 'Put', id, { cpu });
    state.cpu = after;
  });
}

function release(world: World, id: string): Promise<void> {
  return world.model.update(async ({ cpu }) => {
    if (!(id in cpu))
      await send(world, 'Put', id, { cpu: freeCpuOf(cpu, parseId(id).key.machine) });
    await send(world, 'Delete', id, {});
    delete cpu[id];
  });
}

/** Repeats a command until it is accepted, or rejected for lack of capacity. */
async function send(
  { deployment }: World,
  verb: string,
  id: string,
  fields: object,
  expected = 'accepted',
) {
  const { kind, key } = parseId(id);
  const client = deployment.cluster.client.in(CAPACITY_NAMESPACE);
  const commandId = randomUUID();
  const outcome = await deployment.until(`the change of ${id} is decided`, async () => {
    try {
      await client.command(`${verb}${kind}`, { ...key, ...fields }, { commandId });
      return 'accepted';
    } catch (error) {
      if (isRuleViolation(error, 'capacity')) return 'rejected';
      throw error;
    }
  });
  assert(outcome === expected, `${verb}${kind} of ${id} must be ${expected}, but was ${outcome}`);
}
