import type { JobFigures, ProjectionView } from '../../cluster/snapshot.js';
import { act } from '../data/api.js';
import { whyNotOperate } from '../data/rights.js';
import { Field } from '../parts/parts.js';
import { openChoices, openDialog, tell } from './dialog.js';

interface ActedProjection {
  readonly name: string;
  /** Who is asked to act. */
  readonly node: string;
  /** All whose tables they are. */
  readonly nodes: readonly string[];
  readonly state: ProjectionView['tables'][number]['state'];
  readonly version: number;
  /** A built version waits for being put in use. */
  readonly ready: boolean;
  readonly busy: boolean;
}

const isFree = ({ busy }: ActedProjection): boolean => !busy;
const isReady = ({ busy, ready }: ActedProjection): boolean => ready && !busy;
const isLive = ({ state }: ActedProjection): boolean => state === 'live';
const isStopped = ({ state }: ActedProjection): boolean => state === 'paused' || state === 'halted';

type Act = readonly [
  verb: string,
  title: string,
  isAllowed: (target: ActedProjection) => boolean,
  does: string,
];

const ACTS: readonly Act[] = [
  [
    'rebuild',
    'Rebuild',
    isFree,
    'Fills a new version from the log; the one in use goes on serving.',
  ],
  ['verify', 'Verify', isFree, 'Compares every row with the state machine. Reads only.'],
  ['activate', 'Activate', isReady, 'Puts the version that was built and is ready in use.'],
  ['rollback', 'Roll back', isFree, 'Catches the previous version up and puts it back in use.'],
  ['pause', 'Pause', isLive, 'Stops absorbing changes: queries show the tables as they are now.'],
  ['resume', 'Resume', isStopped, 'Absorbs changes again, from where it stopped.'],
];
const DANGEROUS = new Set(['rollback', 'pause']);

/** Offers what can be done with the tables of a projection; each is confirmed before it is done. */
export function openProjectionDialog(target: ActedProjection): void {
  const { version, busy } = target;
  const lead = busy
    ? 'A job is at work on it: what is under way can be paused or cancelled there.'
    : `Version ${version} is in use.`;
  const choices = ACTS.map((one) => {
    const [, title, isAllowed, does] = one;
    return { title, does, isPossible: isAllowed(target), open: () => confirm(one, target) };
  });
  openChoices({ title: titleOf(target), lead }, whyNotOperate(), choices);
}

function confirm([verb, title, , does]: Act, target: ActedProjection): void {
  const { name, node } = target;
  const isRebuild = verb === 'rebuild';
  openDialog({
    title: `${title} ${titleOf(target)}?`,
    lead: does,
    content: isRebuild && REBUILD_OPTIONS,
    whyNot: whyNotOperate(),
    line: (form) =>
      `metactl projection ${verb} ${name} --node ${node}${isRebuild ? rebuildFlags(form) : ''}`,
    submit: title,
    look: DANGEROUS.has(verb) ? 'danger' : 'primary',
    onSubmit: (form) => {
      const body = { name, ...(isRebuild ? rebuildBody(form) : {}) };
      return tell(`${title}: ${titleOf(target)}`, act(node, 'projection', verb, body));
    },
  });
}

const titleOf = ({ name, nodes }: ActedProjection): string => `${name} of ${nodes.join(', ')}`;

const REBUILD_OPTIONS = (
  <>
    <Field name="Source">
      <select name="source">
        <option value="log">Log, from its beginning (history included)</option>
        <option value="snapshot">Newest snapshot (faster)</option>
      </select>
    </Field>
    <Field name="At most, rows per second">
      <input name="throttle" type="number" min="1" step="1" placeholder="No limit" />
    </Field>
    <label class="check">
      <input name="activate" type="checkbox" defaultChecked />
      Put it in use when it is proved equal
    </label>
  </>
);

const rebuildBody = (form: FormData) => ({
  source: form.get('source') as string,
  throttle: Number(form.get('throttle')) || null,
  activate: form.has('activate'),
});

function rebuildFlags(form: FormData): string {
  const { source, throttle, activate } = rebuildBody(form);
  const flags = [`--source ${source}`, throttle && `--throttle ${throttle}`];
  return ['', ...flags, !activate && '--no-activate']
    .filter((flag) => flag !== false && flag !== null)
    .join(' ');
}

const JOB_ACTS = {
  pause: ['Pause', 'It keeps what it has done, and goes on when it is resumed.', 'primary'],
  resume: ['Resume', 'It goes on from where it stopped.', 'primary'],
  activate: ['Activate', 'Puts the version that was built in use.', 'primary'],
  cancel: ['Cancel', 'What it has built is dropped; the version in use stays.', 'danger'],
} as const;
export type JobVerb = keyof typeof JOB_ACTS;
export const jobWord = (verb: JobVerb): string => JOB_ACTS[verb][0];

/** Asks before anything is done with a job that is under way. */
export function confirmJob(verb: JobVerb, { jobId, projection, node }: JobFigures, title: string) {
  const [word, lead, look] = JOB_ACTS[verb];
  const [noun, named, body] =
    verb === 'activate'
      ? ['projection', projection, { name: projection }]
      : ['job', jobId, { jobId }];
  openDialog({
    title: `${word} ${title}?`,
    lead,
    look,
    cancel: 'Leave it',
    submit: `${word} the job`,
    whyNot: whyNotOperate(),
    line: () => `metactl ${noun} ${verb} ${named} --node ${node}`,
    onSubmit: () => tell(`${word}: ${title}`, act(node, noun, verb, body)),
  });
}
