/** Selects the figures of the README, and those with which `docs/benchmarks.md` opens. */
import { millis, type Measured } from '../load/rounds.js';
import { formatNumber } from './markdown.js';
import { COMPARISON } from './saved-results.js';
import type { Summary, SummaryRow } from './summary.js';

const row = (what: string, cells: SummaryRow['cells']): SummaryRow => ({ what, cells });
const rate = ({ perSecond, failed }: Measured): string =>
  `${formatNumber(perSecond)}${failed > 0 ? `, ${failed} failed` : ''}`;
const latency = ({ p50 }: Measured): string => `${millis(p50)} ms`;

const versusEtcd = (label: string, load: string, format = rate): SummaryRow =>
  row(COMPARISON, ({ measured, peer }) => [
    label,
    `${format(measured(load, 'metad'))} (${format(measured(load, 'tables'))})`,
    `${peer('etcd')}: ${format(measured(load, 'etcd'))}`,
  ]);

const memory = (label: string, name: string): SummaryRow =>
  row('idle', ({ figure, peer }) => {
    const of = (store: string): string => `${figure(new RegExp(`^${store}: ${name} `))} MB`;
    return [
      label,
      `${of('metad, no tables')} (${of('metad, tables on')})`,
      `${peer('etcd')}: ${of('etcd')}`,
    ];
  });

export const README_TABLE: Summary = {
  head: ['', 'metad (with tables)', 'Compared with'],
  rows: [
    versusEtcd('Writes per second, minimal client', 'commands@256'),
    versusEtcd('Linearizable reads per second, minimal client', 'reads@256'),
    versusEtcd('Writes per second, Node library', "commands@256, the package's client"),
    versusEtcd('Reads per second, Node library', "reads@256, the package's client"),
    versusEtcd('Latency of a single write, median', 'commands@1', latency),
    row('transactions', ({ figure, peer }) => [
      'Transactions on two records per second',
      `${figure('gathered: rate')} gathered, ${figure('metad: rate')} spread`,
      `${peer('etcd')}: ${figure('etcd: rate')}`,
    ]),
    row('moves', ({ figure, peer }) => [
      'Moves between cells per second',
      `${figure('metad: moves')} with tables`,
      `${peer('PostgreSQL')}: ${figure('PostgreSQL: moves')}`,
    ]),
    row('example', ({ figure, peer }) => [
      'Placements per second by a complete scheduler',
      `${figure('metad')} with tables, a ratio of ${figure('ratio to PostgreSQL')}`,
      `${peer('PostgreSQL')}: ${figure('PostgreSQL')}`,
    ]),
    row('fleet', ({ figure, peer }) => {
      const of = (store: string): string =>
        `${figure(`${store}: servers of 1000`)} + ${figure(`${store}: reader of 1000`)} µs`;
      return [
        'CPU time per delivery to 1,000 caches, servers + reader',
        of('metad'),
        `${peer('etcd')}: ${of('etcd')}`,
      ];
    }),
    row('rebuild', ({ figure, peer }) => [
      'Rebuild of 30,000 placements; of their history',
      `${figure('rebuild placement --current')} s; ${figure('rebuild history')} s`,
      `A copy in ${peer('PostgreSQL')}: ${figure('copy placement')} s; ${figure('copy history')} s`,
    ]),
    row('failover', ({ figure, peer }) => [
      'Pause in writes after the leader is killed, median',
      `${figure('metad, a partition')} ms`,
      `${peer('etcd')}: ${figure('etcd')} ms`,
    ]),
    row('failover', ({ figure, peer }) => [
      'Calls of 400 that fail or exceed 250 ms, leader frozen',
      figure('metad, frozen leader'),
      `${peer('etcd')}: ${figure('etcd, frozen leader')}`,
    ]),
    memory('Memory per node, a minute after 100,000 inserts', 'memory'),
    memory('Peak memory during those inserts', 'peak memory'),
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
      `${figure('rebuild --current')} s, or ${figure('rebuild --all')} s with the history of 60,000 moves`,
    ]),
  ],
};
