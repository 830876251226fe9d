import type { ComponentChildren } from 'preact';

interface JobProgressParts {
  /** The accessible name of the bar. */
  readonly title: string;
  /** The part of the work that is done, from 0 to 1. */
  readonly share: number;
  readonly isStopped: boolean;
  readonly figures: Readonly<Record<string, string>>;
  /** The buttons that act on the job. */
  readonly children?: ComponentChildren;
}

/** Renders a job's progress bar with its figures, inside an element of the class `job`. */
export const JobProgress = ({ title, share, isStopped, figures, children }: JobProgressParts) => (
  <>
    <progress class={isStopped ? 'paused' : undefined} aria-label={title} value={share} />
    <dl class="job-figures">
      {Object.entries({ Done: `${Math.floor(share * 100)} %`, ...figures }).map(([name, value]) => (
        <div>
          <dt>{name}</dt>
          <dd>{value}</dd>
        </div>
      ))}
      {children && <div class="acts">{children}</div>}
    </dl>
  </>
);
