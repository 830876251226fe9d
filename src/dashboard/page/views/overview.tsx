import type { ComponentChildren } from 'preact';
import type { NodeFigures, NodeView } from '../../cluster/snapshot.js';
import { headline, nodeTone, partitionTone, troubles } from '../data/judgement.js';
import { newestBackupOf } from '../data/newest-backup.js';
import { ratesMax, type Seen } from '../data/store.js';
import { bytes, count, duration, moment, ms, NOT_KNOWN, plural, rate } from '../parts/format.js';
import { confirmAccept, openBackupDialog, openNodeDialog } from '../dialogs/cluster-dialog.js';
import { Block, Button, Dot, Heading, Sparkline } from '../parts/parts.js';
import { tableOf } from '../parts/table.js';
import { CommandTable } from './commands.js';

const recentMax = 6;
const troublesMax = 8;
/** The partition map shows partition numbers only if there are at most this many partitions. */
const fewMax = 64;

/** The overview of the cluster, with any problems listed first. */
export function Overview(seen: Seen) {
  const { at, by, partitions, commands } = seen;
  const nodes = seen.nodes.map((view) => ({ ...view, at }));
  const found = troubles(seen);
  return (
    <>
      <Heading title={headline(seen)}>
        {plural(partitions.length, 'partition')} on {plural(nodes.length, 'node')}, seen from {by}.
      </Heading>
      {found.length > 0 && (
        <ul class="problems" aria-label="What needs attention">
          {found.slice(0, troublesMax).map(({ tone, text, href }) => (
            <li class={tone} key={text}>
              <span>{text}</span>
              {href !== '#/overview' && (
                <a href={href} aria-label={`Look: ${text}`}>
                  Look
                </a>
              )}
            </li>
          ))}
          {found.length > troublesMax && <li>and {found.length - troublesMax} more</li>}
        </ul>
      )}
      <Tiles {...seen} />
      <Block title="Nodes">
        <NodeTable rows={nodes} />
        <Comers {...seen} />
      </Block>
      <Block title="Partitions" aside={<a href="#/partitions">All partitions</a>}>
        <PartitionMap {...seen} />
      </Block>
      <Block title="Latest commands" aside={<a href="#/commands">All commands</a>}>
        <CommandTable facts={commands.slice(0, recentMax)} />
      </Block>
    </>
  );
}

function Tiles({ at, cluster, nodes, projections, committedRate, partitions, rates }: Seen) {
  const worst = (values: readonly number[]): number => Math.max(0, ...values);
  const away = nodes.filter(({ state }) => state !== 'up').map(({ node }) => node);
  const led = partitions.filter(({ leader }) => leader !== null).length;
  const leads = nodes.map(
    (view) => `${view.node} ${ofNode(({ leaders }) => count(leaders))(view)}`,
  );
  const lag = worst(partitions.flatMap(({ replicas }) => replicas.map((replica) => replica.lag)));
  const tables = projections.flatMap((projection) => projection.tables);
  const late = ms(worst(tables.map(({ lagMs }) => lagMs)));
  const behind = worst(tables.map(({ lagEntries }) => lagEntries));
  const tiles: readonly Tile[] = [
    [
      'Nodes up',
      `${nodes.length - away.length} of ${nodes.length}`,
      away.length === 0 ? 'all responding' : `down: ${away.join(', ')}`,
    ],
    ['With a leader', `${count(led)} of ${count(partitions.length)}`, leads.join(' · ')],
    [
      'Committed',
      `${rate(committedRate)} entries/s`,
      <Sparkline values={rates} slots={ratesMax} />,
    ],
    ['Replica lag', plural(lag, 'entry', 'entries'), 'of the slowest replica'],
    tables.length === 0
      ? ['Table lag', NOT_KNOWN, 'no projection database']
      : ['Table lag', late, `${plural(behind, 'entry', 'entries')} behind`],
    backupTile(cluster, nodes, at),
  ];
  return (
    <dl class="tiles">
      {tiles.map(([name, value, note]) => {
        const [figure, ...unit] = value.split(' ');
        const isBad = unit[0] === 'of' && figure !== unit[1];
        return (
          <div class={isBad ? 'tile bad' : 'tile'}>
            <dt>{name}</dt>
            <dd class="value">
              {figure}
              <span class="unit"> {unit.join(' ')}</span>
            </dd>
            <dd class="note">{note}</dd>
          </div>
        );
      })}
    </dl>
  );
}

type Tile = readonly [name: string, value: string, note: ComponentChildren];

function backupTile(cluster: string, nodes: readonly NodeView[], at: number): Tile {
  const until = newestBackupOf(nodes.map(({ figures }) => figures));
  const [value, words] =
    until === null
      ? [NOT_KNOWN, 'Backup times are recorded only at feature level 2 or higher.']
      : until === 0
        ? ['none', 'There is no backup yet.']
        : [`${duration(at - until)} old`, `The newest backup contains all changes up to ${moment(until)}.`];
  const open = (): void => openBackupDialog(cluster, words);
  return [
    'Backup',
    value,
    <Button label="Back up the cluster" look="plain" onClick={open}>
      Back up…
    </Button>,
  ];
}

/** Creates a cell renderer for a node metric. It shows a dash if the node did not respond. */
const ofNode =
  <Said,>(say: (figures: NodeFigures) => Said) =>
  ({ figures }: NodeView): Said | string =>
    figures === null ? NOT_KNOWN : say(figures);

const NodeTable = tableOf<NodeView & { at: number }>('Nodes of the cluster', ({ node }) => node, [
  ['Node', (view) => [nodeName(view), standing(view)]],
  ['Leads', ofNode(({ leaders }) => count(leaders)), 'r'],
  ['Replicas', ofNode((its) => [its.partitions, `${count(its.quietPartitions)} at rest`]), 'r'],
  ['Applied/s', ({ appliedRate }) => rate(appliedRate), 'r'],
  ['Loop delay', ofNode((its) => [ms(its.loopDelayMs), `worst ${ms(its.loopDelayMsMax)}`]), 'r'],
  [
    'fsync',
    ofNode((its) => [ms(its.syncMsLast), `write ${ms(Math.max(its.writeMs, its.writeMsMax))}`]),
    'r',
  ],
  ['Memory', ofNode(({ memoryBytes }) => bytes(memoryBytes)), 'r'],
  ['Disk', ofNode(disk)],
  [
    'What can be done',
    (view) => (
      <Button label={`Actions for ${view.node}`} onClick={() => openNodeDialog(view)}>
        Actions
      </Button>
    ),
    'quiet',
  ],
]);

/** Lists the nodes that are joining, with a button to accept each one that asks. */
const Comers = ({ comers }: Seen) => (
  <>
    {comers.map(({ node, asks }) => (
      <div class="panel padded toolbar comer" key={node}>
        <span class="grow">
          <b>{node}</b> {asks ? 'asks to join, with an empty disk.' : 'is accepted but has not joined yet.'}
        </span>
        {asks && (
          <Button look="primary" label={`Accept ${node}`} onClick={() => confirmAccept(node)}>
            Accept…
          </Button>
        )}
      </div>
    ))}
  </>
);

const nodeName = (view: NodeView) => (
  <span class="node-name">
    <Dot tone={nodeTone(view)} />
    {view.node}
  </span>
);

const AWAY = { up: 'Up', silent: 'Silent', absent: 'Down' };

function standing({
  state,
  leaving,
  figures,
  since,
  at,
}: NodeView & { readonly at: number }): string {
  if (figures === null) return `${AWAY[state]} for ${duration(at - since)}`;
  if (leaving) return `Leaving · ${figures.version}`;
  const up = `Up ${duration(at - Date.parse(figures.startedAt))}`;
  return `${figures.state === 'serving' ? up : figures.state} · ${figures.version}`;
}

function disk({ disk: space, bytesOnDisk }: NodeFigures) {
  if (space === null) return [bytes(bytesOnDisk), 'log'];
  const used = 1 - space.freeBytes / Math.max(1, space.totalBytes);
  return (
    <span class="disk">
      <span class="nowrap">
        {bytes(space.freeBytes)} free <span class="muted small">· log {bytes(bytesOnDisk)}</span>
      </span>
      <meter aria-label="Disk used" value={used} low={0.85} high={0.95} optimum={0} />
    </span>
  );
}

const LEGEND = { ok: 'in order', warn: 'to look at', bad: 'in trouble' };

function PartitionMap({ partitions }: Seen) {
  const isFew = partitions.length <= fewMax;
  const tones = partitions.map(partitionTone);
  const legend = Object.entries(LEGEND).map(([tone, words]) => {
    const many = tones.filter((each) => each === tone).length;
    return { tone, says: `${count(many)} ${words}` };
  });
  const label = legend.map(({ says }) => says).join(', ');
  return (
    <div class="panel padded block">
      <div class={isFew ? 'map few' : 'map'} role="img" aria-label={label}>
        {partitions.map(({ partition, leader }, at) => (
          <span
            class={`cell ${tones[at]}`}
            title={`Partition ${partition}: ${leader === null ? 'no leader' : `led by ${leader}`}`}
          >
            {isFew && partition}
          </span>
        ))}
      </div>
      <div class="legend">
        {legend.map(({ tone, says }) => (
          <span>
            <i class={`cell ${tone}`} />
            {says}
          </span>
        ))}
      </div>
    </div>
  );
}
