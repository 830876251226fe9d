import type { JobFigures, ProjectionView } from '../../cluster/snapshot.js';
import { projectionTone } from '../data/judgement.js';
import type { Seen } from '../data/store.js';
import { confirmJob, jobWord, openProjectionDialog } from '../dialogs/projection-dialog.js';
import type { JobVerb } from '../dialogs/projection-dialog.js';
import { count, duration, moment, ms, NOT_KNOWN, plural, rate } from '../parts/format.js';
import { Block, Button, Empty, Heading, State, type Standing } from '../parts/parts.js';
import { tableOf } from '../parts/table.js';

const finishedMax = 8;

/** The view of all projections: their lag, their verification results and their jobs. */
export function Projections({ projections, jobs, at }: Seen) {
  const open = jobs.filter(isOpen);
  const over = jobs.filter((job) => !isOpen(job)).slice(0, finishedMax);
  const all = projections.flatMap(({ name, tables }) =>
    tables.map((each) => ({ ...each, name, at, jobs })),
  );
  const live = all.filter(({ state }) => state === 'live').length;
  return (
    <>
      <Heading title="Projections">
        Tables made from the log: {live} of {all.length} are live.
      </Heading>
      {all.length === 0 && (
        <Empty title="These nodes run without a projection database">
          Look-ups by key work; lists, searches and history need DATABASE_URL.
        </Empty>
      )}
      {open.length > 0 && (
        <Block title="Under way">
          {open.map((job) => (
            <JobPanel key={job.jobId} {...job} />
          ))}
        </Block>
      )}
      {all.length > 0 && (
        <Block title="Tables">
          <ProjectionTable rows={all} />
        </Block>
      )}
      {over.length > 0 && (
        <Block title="Finished jobs">
          <JobTable rows={over} />
        </Block>
      )}
    </>
  );
}

const isOpen = ({ state }: JobFigures): boolean => ['running', 'paused', 'ready'].includes(state);

type TableRow = ProjectionView['tables'][number] & {
  readonly name: string;
  readonly at: number;
  readonly jobs: readonly JobFigures[];
};

const keyOf = ({ name, nodes }: TableRow): string => `${name} ${nodes[0]}`;
const ProjectionTable = tableOf<TableRow>('Projections', keyOf, [
  ['Tables', ({ name, nodes }) => [name, `of ${nodes.join(', ')}`]],
  ['State', ({ state, reason }) => [<State is={[projectionTone(state), upper(state)]} />, reason]],
  ['Version', ({ version }) => (version === 0 ? NOT_KNOWN : count(version)), 'r'],
  ['Rows', ({ rows }) => count(rows), 'r'],
  ['Lag', (on) => [plural(on.lagEntries, 'entry', 'entries'), on.lagMs > 0 && ms(on.lagMs)], 'r'],
  ['Rate', (on) => `${rate(on.rate)}/s`, 'r'],
  ['Proof', proof],
  ['Actions', actions, 'quiet'],
]);

const upper = (word: string): string => word.charAt(0).toUpperCase() + word.slice(1);

function proof({ verified, at }: TableRow) {
  if (verified === null) return <span class="muted">not verified yet</span>;
  const standing: Standing = verified.equal ? ['ok', 'Proved equal'] : ['bad', 'Differs'];
  return [<State is={standing} />, `${duration(at - Date.parse(verified.at))} ago`];
}

function actions({ name, node, nodes, state, version, jobs }: TableRow) {
  const own = jobs.filter((job) => nodes.includes(job.node) && job.projection === name);
  const busy = own.some((job) => job.state === 'running' || job.state === 'paused');
  const ready = own.some((job) => job.state === 'ready');
  const open = (): void => openProjectionDialog({ name, node, nodes, state, version, ready, busy });
  return (
    <Button label={`Actions for ${name} of ${nodes.join(', ')}`} onClick={open}>
      Actions
    </Button>
  );
}

const KINDS: Readonly<Record<JobFigures['kind'], string>> = {
  rebuild: 'Rebuild',
  rollback: 'Rollback',
  verify: 'Verification',
  'roll-out': 'Rolling rebuild',
};
const STATES: Readonly<Record<JobFigures['state'], Standing>> = {
  running: ['accent', 'Running'],
  paused: ['warn', 'Paused'],
  ready: ['ok', 'Ready to activate'],
  done: ['ok', 'Done'],
  failed: ['bad', 'Failed'],
  cancelled: ['', 'Cancelled'],
};

const JobTable = tableOf<JobFigures>('Finished jobs, newest first', ({ jobId }) => jobId, [
  ['Job', ({ kind, projection, reason }) => [`${KINDS[kind]} of ${projection}`, reason]],
  ['Node', ({ node }) => node],
  ['State', ({ state }) => <State is={STATES[state]} />],
  ['Entries', ({ done }) => count(done), 'r'],
  ['Proof', ({ equal }) => (equal === null ? NOT_KNOWN : equal ? 'Equal' : 'Differs')],
  ['Ended', ({ finishedAt, createdAt }) => <time>{moment(finishedAt ?? createdAt)}</time>],
]);

function JobPanel(job: JobFigures) {
  const { kind, projection, node, version, state, done, total, reason, remainingMs } = job;
  const title = `${KINDS[kind]} of ${projection} on ${node}`;
  const share = total > 0 ? done / total : state === 'ready' ? 1 : 0;
  const percent = `${Math.floor(share * 100)} %`;
  const figures = {
    Done: percent,
    Entries: `${count(done)} of ${count(total)}`,
    Rate: `${rate(job.rate)}/s`,
    Remaining: remainingMs === null ? NOT_KNOWN : duration(remainingMs),
  };
  return (
    <article class="panel padded job" aria-label={title}>
      <div class="job-head">
        <h3>{title}</h3>
        <State is={STATES[state]} />
        {kind === 'rebuild' && <span class="sub">into version {version}</span>}
      </div>
      <progress class={state} aria-label={title} value={share} />
      <dl class="job-figures">
        {Object.entries(figures).map(([name, value]) => (
          <div>
            <dt>{name}</dt>
            <dd>{value}</dd>
          </div>
        ))}
        <div class="acts">{jobButtons(job, title)}</div>
      </dl>
      {reason !== null && reason !== 'paused' && <p class="muted small">{reason}</p>}
    </article>
  );
}

function jobButtons(job: JobFigures, title: string) {
  const { state, kind } = job;
  const verbs: readonly (JobVerb | false)[] = [
    state === 'running' && kind !== 'verify' && 'pause',
    state === 'paused' && 'resume',
    state === 'ready' && 'activate',
    'cancel',
  ];
  return verbs
    .filter((verb) => verb !== false)
    .map((verb) => (
      <Button
        key={verb}
        label={`${jobWord(verb)}: ${title}`}
        onClick={() => confirmJob(verb, job, title)}
      >
        {jobWord(verb)}…
      </Button>
    ));
}
