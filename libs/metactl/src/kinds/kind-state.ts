import type { KindStatus } from '@metad/contract';
import type { KindDeclaration } from '@metad/kinds';
import type { RawKindDeclaration } from '@metad/kinds/rules';
import { ProgressBar } from '@metad/terminal/progress-bar.js';
import type { MetactlSession } from '../session/metactl-session.js';

/** A declaration as it was submitted and as it was parsed. */
export interface KindVersion {
  readonly written: RawKindDeclaration;
  readonly declaration: KindDeclaration;
}

/** The reply of `kind.show` for an applied kind. */
export interface KindState extends KindStatus, KindVersion {}

type Progress = NonNullable<KindStatus['progress']>;

const STEPS: Readonly<Record<Progress['step'], string>> = {
  check: 'checking',
  rewrite: 'rewriting',
  remove: 'removing',
};
const partitionsShownMax = 8;

export const fetchKindState = async (session: MetactlSession, kind: string): Promise<KindState> =>
  (await session.admin('_any', 'kind', 'show', { kind })) as unknown as KindState;

export function formatProgress({
  step,
  done,
  total,
  awaitedPartitions: awaited,
  paused,
}: Progress): string {
  const counts = `${STEPS[step]}: ${done} of ${total} records`;
  if (paused !== undefined) return `${counts}; paused because ${paused}`;
  if (awaited.length === 0) return counts;
  const more =
    awaited.length > partitionsShownMax ? ` and ${awaited.length - partitionsShownMax} more` : '';
  return `${counts}; waiting for partitions ${awaited.slice(0, partitionsShownMax).join(', ')}${more}`;
}

/** Displays one progress bar for each step of a change. */
export class ChangeProgress {
  hasEnded = false;
  private isPaused = false;
  private current: { readonly step: Progress['step']; readonly bar: ProgressBar } | null = null;

  constructor(
    private readonly kind: string,
    private readonly note: (text: string) => void,
  ) {}

  update(state: KindStatus | null): void {
    if (this.hasEnded || state?.progress === undefined) return;
    const { step, done, total, paused } = state.progress;
    if (paused !== undefined && !this.isPaused) {
      this.current?.bar.erase();
      this.note(`the change of ${this.kind} is paused because ${paused}`);
    }
    this.isPaused = paused !== undefined;
    if (this.current?.step !== step) {
      this.current = { step, bar: new ProgressBar(`${STEPS[step]} ${this.kind}`, 'records') };
    }
    this.current.bar.update(done, total);
  }

  end(): void {
    this.hasEnded = true;
    this.current?.bar.erase();
  }
}
