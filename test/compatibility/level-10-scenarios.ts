// The scenarios that wrote the golden files of `cluster-histories.system.spec.ts` at feature level 10.
import { machine } from '@metad/state-machine/testing';
import type { RecordingCluster } from './recording-cluster.js';

const names = ['a', 'b', 'c', 'd'];
const steps = (...pairs) => ({ commands: pairs.map(([command, data]) => ({ command, data })) });
const ids = { meta: { correlationId: 'order-7', causationId: 'click-1' } };

const MOVE = {
  input: { to: { type: 'id' }, ticket: { type: 'text', default: 'none' } },
  require: { elsewhere: { rule: 'input.to != self.plan', message: 'the site is there already' } },
  set: { plan: 'input.to', movedAt: 'now', moves: 'self.moves + 1' },
  event: 'SiteMoved',
};
const COMMANDS = {
  OpenSite: { effect: 'create', set: { plan: "'free'" }, event: 'SiteOpened' },
  MoveSite: MOVE,
  NameSite: {
    input: { host: { type: 'text', optional: true } },
    set: { host: 'input.host', state: 'live' },
    event: 'SiteNamed',
  },
  CloseSite: { effect: 'delete', input: { why: { type: 'text' } }, event: 'SiteClosed' },
};
const site = (commands) => ({
  kind: 'site',
  about: 'Sites',
  key: ['name'],
  references: [{ kind: 'plan', by: ['plan'] }],
  uniqueInNamespace: ['host'],
  fields: {
    plan: { type: 'id', commandsOnly: true },
    host: { type: 'text', optional: true },
    state: { type: 'enum', values: ['new', 'live'], default: 'new' },
    moves: { type: 'integer', default: 0, max: 2 },
    movedAt: { type: 'time', optional: true },
  },
  commands,
});

async function declaredCommands(cluster: RecordingCluster) {
  await cluster.declare({ kind: 'plan', about: 'Plans', key: ['name'] }, site(COMMANDS));
  for (const name of ['free', 'paid']) await cluster.send('PutPlan', { name });
  for (const name of names) await cluster.send('OpenSite', { name });
  await cluster.send('OpenSite', { name: 'a' }, 'expect-absent');
  await cluster.send('MoveSite', { name: 'z', to: 'paid' }, 'record-exists');
  await cluster.send('MoveSite', { name: 'a', to: 'free' }, 'check');
  await cluster.send('MoveSite', { name: 'a', to: 'none' }, 'reference-exists');
  await cluster.send('MoveSite', { name: 'a', to: 'paid' });
  await cluster.send('PatchSite', { name: 'a', plan: 'free' }, 'commands-only');
  await cluster.send('NameSite', { name: 'a', host: 'x' });
  await cluster.send('NameSite', { name: 'a' }, 'noop');
  await cluster.send('NameSite', { name: 'b', host: 'x' }, 'unique');
  const moves = (...plans) => steps(...plans.map((to) => ['MoveSite', { name: 'b', to }]));
  await cluster.send('Batch', moves('paid', 'free', 'paid'), 'command-value');
  await cluster.send('Batch', moves('paid', 'free'));
  // The snapshot has an open part with an intent, and a restore of the backup aborts that part.
  cluster.afterNextEntry(async () => {
    await cluster.capture();
    await cluster.backUp();
  });
  const moveAll = ['c', 'd'].map((name) => ['MoveSite', { name, to: 'paid', ticket: 'T-1' }]);
  await cluster.send(
    'Transaction',
    steps(...moveAll, ['CloseSite', { name: 'a', why: 'unpaid' }]),
    'applied',
    ids,
  );
  const dropEvents = Object.values(COMMANDS).map(({ event }) => event);
  await cluster.change(site({ MoveSite: { ...MOVE, event: 'SiteRelocated' } }), [], dropEvents);
  await cluster.send('MoveSite', { name: 'c', to: 'free' });
  await cluster.backUp();
}

async function changeOrigins(cluster: RecordingCluster) {
  const job = {
    kind: 'job',
    about: 'Jobs',
    key: ['machine', 'name'],
    parent: { kind: 'machine', by: ['machine'], required: true },
    ttl: 'optional',
    fields: { cpu: { type: 'integer', min: 0, consumes: 'freeCpu' } },
    commands: { GrowJob: { set: { cpu: 'self.cpu + 1' }, event: 'JobGrown' } },
  };
  const putJob = (host, name, more = {}) => ['PutJob', { machine: host, name, cpu: 1, ...more }];
  await cluster.declare({ ...machine, cascade: true }, job);
  for (const name of names) await cluster.send('PutMachine', { machine: name, cpu: 8 });
  await cluster.send(...putJob('a', 'brief', { ttlMs: 1_000 }), 'applied', ids);
  await cluster.send('Batch', steps(['PatchMachine', { machine: 'a', cpu: 9 }], putJob('a', 'x')));
  await cluster.send('Batch', steps(putJob('b', 'x'), putJob('b', 'y')));
  cluster.afterNextEntry(() => cluster.capture());
  const growAll = ['a', 'b'].map((host) => ['GrowJob', { machine: host, name: 'x' }]);
  await cluster.send(
    'Transaction',
    steps(...growAll, ...names.map((host) => putJob(host, 'z'))),
    'applied',
    ids,
  );
  await cluster.send('SetRecord', { kind: 'job', id: 'a/x', data: putJob('a', 'x')[1] });
  cluster.expireAfter(2_000);
  await cluster.change({
    ...job,
    fields: { ...job.fields, label: { type: 'text', optional: true, from: 'self.name' } },
  });
  await cluster.send('DeleteMachine', { machine: 'b' });
  await cluster.sweep();
  await cluster.backUp();
}

export const LEVEL_10_SCENARIOS = {
  'declared-commands': declaredCommands,
  'change-origins': changeOrigins,
};
