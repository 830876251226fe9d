/** Selects the figures of the README, and those with which `docs/benchmarks.md` opens. */
import { millis, type Measured } from '../load/rounds.js';
import { formatNumber } from './markdown.js';
import { argumentsOf, COMPARISON } from './saved-results.js';
import type { Summary, SummaryRow } from './summary.js';

const row = (what: string, cells: SummaryRow['cells']): SummaryRow => ({ what, cells });
const rate = ({ perSecond, failed }: Measured): string =>
  `${formatNumber(perSecond)}${failed > 0 ? `, ${failed} failed` : ''}`;
const latency = ({ p50 }: Measured): string => `${millis(p50)} ms`;

/** Ends a row with the arguments of `npm run bench --` that measure it. */
const readmeRow = (what: string, cells: SummaryRow['cells']): SummaryRow =>
  row(what, (result) => [...cells(result), `\`${argumentsOf(what)}\``]);

const versusEtcd = (label: string, load: string): SummaryRow =>
  readmeRow(COMPARISON, ({ measured, peer }) => [
    label,
    rate(measured(load, 'tables')),
    `${peer('etcd')}: ${rate(measured(load, 'etcd'))}`,
  ]);

/** The tasks of a control plane, a microservice and an administrator, and the least favourable rate. */
export const README_TABLE: Summary = {
  head: ['Task', 'metad', 'Compared with', '`npm run bench --`'],
  rows: [
    versusEtcd('Writes per second, minimal clients; metad also fills its tables', 'commands@256'),
    versusEtcd('The same through the Node libraries', "commands@256, the package's client"),
    readmeRow('moves', ({ figure, peer }) => [
      'Moves between cells per second',
      figure('metad: moves'),
      `${peer('PostgreSQL')}: ${figure('PostgreSQL: moves')}`,
    ]),
    readmeRow('choices', ({ figure, peer }) => [
      'Tasks placed per second, each on the best of 1,523 machines',
      figure('metad'),
      `${peer('PostgreSQL')}: ${figure('PostgreSQL')}`,
    ]),
    versusEtcd('Linearizable lookups per second, minimal clients', 'reads@256'),
    readmeRow('placement-lists', ({ figure, peer }) => [
      'Linearizable lists of 50 placements per second, 64 outstanding',
      figure('64 outstanding: linearizable'),
      `${peer('PostgreSQL')}: ${figure('64 outstanding: select')}`,
    ]),
    readmeRow('rebuild', ({ figure, peer }) => [
      '`metactl projection rebuild placement`, 30,000 rows',
      `${figure('rebuild placement')} s, or ${figure('rebuild placement --source log')} s from the whole log`,
      `A copy in ${peer('PostgreSQL')}: ${figure('copy placement')} s`,
    ]),
    readmeRow('read-model', ({ figure }) => [
      "A read model's `rebuild()`, events per second",
      figure('read model'),
      `\`projection rebuild\`: ${figure('projection rebuild')}`,
    ]),
    readmeRow('transactions', ({ figure, peer }) => [
      'Transactions on two records per second, without tables',
      `${figure('gathered: rate')} gathered, ${figure('spread: rate')} spread`,
      `${peer('etcd')}: ${figure('etcd: rate')}`,
    ]),
  ],
};

export const OVERVIEW: Summary = {
  head: ['User', 'Task', 'Result'],
  rows: [
    row(COMPARISON, ({ measured }) => [
      'A control plane',
      '[Writes records](#comparison-with-other-stores), with tables',
      `${rate(measured('commands@256', 'tables'))} per second; a single write takes ${latency(measured('commands@1', 'tables'))}`,
    ]),
    row('moves', ({ figure }) => [
      '',
      '[Moves placements](#moves-and-placements) within capacity',
      `${figure('metad: moves')} per second`,
    ]),
    row(COMPARISON, ({ measured }) => [
      'A microservice',
      '[Looks up](#comparison-with-other-stores) a record',
      `${rate(measured('reads@256', 'tables'))} per second`,
    ]),
    row('fleet', ({ figure }) => [
      '',
      '[Caches placements](#a-fleet-of-caches)',
      `A writer knows after ${figure('wait: median')} ms that 200 caches have its write`,
    ]),
    row('rebuild', ({ figure }) => [
      'An administrator',
      '[Rebuilds](#rebuilding-and-verifying-tables) 30,000 placements',
      `${figure('rebuild placement')} s, or ${figure('rebuild --all')} s for all tables with the history of 60,000 moves`,
    ]),
  ],
};
