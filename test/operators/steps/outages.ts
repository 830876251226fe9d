import { pause } from '../../fixtures/eventually.js';
import type { Step, World } from '../step.js';

/** How long a process stays down. This is enough for an election, and for several other steps. */
const outageMs = 2_000;

export const OUTAGE_STEPS: readonly Step[] = [
  {
    name: 'stop-node',
    lane: 'nodes',
    weight: 2,
    choices: ['oldest', 'newest'],
    run: (world, which) => restartNode(world, which, 'stop'),
  },
  {
    name: 'kill-node',
    lane: 'nodes',
    weight: 2,
    choices: ['oldest', 'newest'],
    run: (world, which) => restartNode(world, which, 'kill'),
  },
  {
    name: 'kill-broker',
    lane: 'broker',
    weight: 2,
    run: ({ deployment }) => deployment.natsServer.restart(outageMs),
  },
  {
    name: 'kill-database',
    lane: 'database',
    weight: 2,
    run: ({ deployment }) => deployment.postgresServer.restart(outageMs),
  },
  { name: 'copy-database', lane: 'database', weight: 2, run: copyDatabase },
  {
    name: 'revert-database',
    lane: 'database',
    weight: 2,
    async run(world) {
      const { databaseCopies, postgresServer } = world.deployment;
      if (databaseCopies.length === 0) await copyDatabase(world);
      await postgresServer.restart(0, databaseCopies.pop());
    },
  },
];

async function restartNode({ deployment, bank }: World, which: string, ending: 'stop' | 'kill') {
  const [name] = deployment.members.slice(which === 'oldest' ? 0 : -1);
  await bank.during(() => deployment.cluster[ending](name));
  await pause(outageMs);
  await deployment.startNode(name);
}

async function copyDatabase({ deployment }: World): Promise<void> {
  deployment.databaseCopies.push(await deployment.postgresServer.copy());
}
