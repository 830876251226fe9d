import type { Bank } from './bank.js';
import type { Deployment } from './deployment.js';
import type { Model } from './model.js';

/** The real system, and the model of what it must contain. */
export interface World {
  readonly deployment: Deployment;
  readonly model: Model;
  readonly bank: Bank;
}

/**
 * Something that an operator does, or that happens to the system.
 *
 * - A step creates what it needs: `restore` makes a backup if there is none. Every sequence is
 *   therefore valid, and a failing one can be shortened by leaving out steps.
 * - A step repeats its requests until their outcome is known, so the model never has to guess.
 * - An outage ends within its step, so overlapping steps cannot wait for each other for ever.
 */
export interface Step {
  readonly name: string;
  /**
   * Steps of one lane run in order, and steps of different lanes may overlap. A step of the lane
   * `all` runs alone. Only the lanes `state` and `all` may change the model's state.
   */
  readonly lane: 'state' | 'backup' | 'jobs' | 'handler' | 'nodes' | 'broker' | 'database' | 'all';
  /** How often the generator chooses the step, relative to the others. */
  readonly weight: number;
  /** The values of the step's argument, if it has one. */
  readonly choices?: readonly string[];
  run(world: World, argument: string): Promise<unknown>;
}
