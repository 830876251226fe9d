import type { ComponentChildren } from 'preact';
import { UNKNOWN_VALUE_TEXT } from './format.js';

interface JobProgressParts {
  /** The accessible name of the bar. */
  readonly title: string;
  /** The part of the work that is done, from 0 to 1, or null if it is unknown. */
  readonly share: number | null;
  readonly isStopped: boolean;
  readonly figures: Readonly<Record<string, string>>;
  /** The buttons that act on the job. */
  readonly children?: ComponentChildren;
}

const formatShare = (share: number | null): string =>
  share === null ? UNKNOWN_VALUE_TEXT : `${Math.floor(share * 100)} %`;

/** Renders a job's progress bar with its figures, inside an element of the class `job`. */
export const JobProgress = ({ title, share, isStopped, figures, children }: JobProgressParts) => (
  <>
    <progress class={isStopped ? 'paused' : undefined} aria-label={title} value={share ?? 0} />
    <dl class="job-figures">
      {Object.entries({ Done: formatShare(share), ...figures }).map(([name, value]) => (
        <div>
          <dt>{name}</dt>
          <dd>{value}</dd>
        </div>
      ))}
      {children && <div class="acts">{children}</div>}
    </dl>
  </>
);
