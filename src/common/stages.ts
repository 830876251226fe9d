/** A part of the node that is started after consensus and stopped before it. */
export interface Stage {
  readonly name: string;
  start?(): Promise<void>;
  /** Brings what it holds back up to now, within `timeoutMs`; work goes on meanwhile. */
  flush?(timeoutMs: number): Promise<void>;
  /** Finishes what it has begun, within `timeoutMs`. */
  stop(timeoutMs: number): Promise<void>;
}

/** The stages of this node: they start in the order they were added, and stop in the reverse. */
export class Stages {
  readonly all: Stage[] = [];

  add(stage: Stage): void {
    this.all.push(stage);
  }
}
