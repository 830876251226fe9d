import { Injectable } from '@nestjs/common';
import { invariant } from '@metad/foundation';

/**
 * The order in which the stages start. They flush and stop in the reverse order, so `http` stops
 * first: the requests that it has accepted need all other stages. `audit` stops after every stage
 * that accepts requests, so that it stores their last events.
 */
const START_ORDER = [
  'events',
  'audit',
  'watch',
  'memory',
  'projection',
  'handlers',
  'http',
] as const;

/** A part of the node that is started after consensus and stopped before it. */
export interface Stage {
  readonly name: (typeof START_ORDER)[number];
  start?(): Promise<void>;
  /** Writes out buffered work within `timeoutMs`. The stage keeps running meanwhile. */
  flush?(timeoutMs: number): Promise<void>;
  /** Finishes the work in progress within `timeoutMs`. */
  stop(timeoutMs: number): Promise<void>;
}

/** Collects the stages of this node. The order in which they are added does not matter. */
@Injectable()
export class Stages {
  private readonly byName = new Map<Stage['name'], Stage>();

  /** The stages that have been added, in start order. */
  get all(): readonly Stage[] {
    return START_ORDER.flatMap((name) => this.byName.get(name) ?? []);
  }

  add(stage: Stage): void {
    invariant(!this.byName.has(stage.name), 'a stage is added only once');
    this.byName.set(stage.name, stage);
  }
}
